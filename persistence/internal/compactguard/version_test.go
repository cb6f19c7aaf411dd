package compactguard

import (
	"runtime/debug"
	"testing"
)

func TestOnlyTheCheckedBadgerIsSparedTheProbe(t *testing.T) {
	if err := CheckBadger(); err != nil || !Checked() {
		t.Errorf("the Badger of go.mod: %v, checked: %v; see \"Upgrading Badger\" in CONTRIBUTING.md", err, Checked())
	}
	program := func(version string, replace *debug.Module) *debug.BuildInfo {
		return &debug.BuildInfo{Path: "shop", Deps: []*debug.Module{{Path: "other", Version: "v1.0.0"}, {Path: badgerModule, Version: version, Replace: replace}}}
	}
	test, cached := &debug.BuildInfo{Path: "shop.test"}, "/go/pkg/mod/"+badgerModule+"@"
	for name, c := range map[string]struct {
		info             *debug.BuildInfo
		source, declared string
		want             bool
	}{
		"checked":                     {info: program(CheckedVersion, nil), want: true},
		"newer":                       {info: program("v4.99.0", nil)},
		"newer, declared as checked":  {info: program("v4.99.0", nil), declared: CheckedVersion},
		"replaced by the checked one": {info: program("v4.99.0", &debug.Module{Path: badgerModule, Version: CheckedVersion}), want: true},
		"replaced by a newer one":     {info: program(CheckedVersion, &debug.Module{Path: badgerModule, Version: "v4.99.0"})},
		"replaced by a fork":          {info: program(CheckedVersion, &debug.Module{Path: "example.com/fork", Version: CheckedVersion})},
		"replaced by a directory":     {info: program(CheckedVersion, &debug.Module{Path: "../badger", Version: "(devel)"})},
		"in a workspace":              {info: program("(devel)", nil)},
		"no build information":        {source: cached + CheckedVersion + "/db.go"},
		"declared":                    {declared: CheckedVersion, want: true},
		"declared as newer":           {declared: "v4.99.0"},
		"a test":                      {info: test, source: cached + CheckedVersion + "/db.go", want: true},
		"a test with a newer one":     {info: test, source: cached + CheckedVersion + "0/db.go"},
		"a test with a directory":     {info: test, source: "/src/badger/db.go"},
		"a test with a vendored one":  {info: test, source: "/src/shop/vendor/" + badgerModule + "/db.go"},
	} {
		if got := isChecked(c.info, c.source, c.declared); got != c.want {
			t.Errorf("%s: checked is %v, want %v", name, got, c.want)
		}
	}
}
