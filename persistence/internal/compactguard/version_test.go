package compactguard

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestOnlyTheCheckedBadgerIsAccepted(t *testing.T) {
	if err := CheckBadger(); err != nil {
		t.Errorf("the Badger of go.mod: %v", err)
	}
	program := func(version string, replace *debug.Module) *debug.BuildInfo {
		return &debug.BuildInfo{Path: "shop", Deps: []*debug.Module{{Path: "other", Version: "v1.0.0"}, {Path: badgerModule, Version: version, Replace: replace}}}
	}
	test, cached := &debug.BuildInfo{Path: "shop.test"}, "/go/pkg/mod/"+badgerModule+"@"
	for name, c := range map[string]struct {
		info                   *debug.BuildInfo
		source, declared, want string // want is part of the error
	}{
		"checked":                     {info: program(checkedVersion, nil)},
		"newer":                       {info: program("v4.99.0", nil), want: "v4.99.0"},
		"newer, declared as checked":  {info: program("v4.99.0", nil), declared: checkedVersion, want: "v4.99.0"},
		"replaced by the checked one": {info: program("v4.99.0", &debug.Module{Path: badgerModule, Version: checkedVersion})},
		"replaced by a newer one":     {info: program(checkedVersion, &debug.Module{Path: badgerModule, Version: "v4.99.0"}), want: "v4.99.0"},
		"replaced by a fork":          {info: program(checkedVersion, &debug.Module{Path: "example.com/fork", Version: checkedVersion}), want: "example.com/fork"},
		"replaced by a directory":     {info: program(checkedVersion, &debug.Module{Path: "../badger", Version: "(devel)"}), want: "../badger"},
		"in a workspace":              {info: program("(devel)", nil), want: "(devel)"},
		"no build information":        {source: cached + checkedVersion + "/db.go", want: "compactguard.declaredVersion=" + checkedVersion},
		"declared":                    {declared: checkedVersion},
		"declared as newer":           {declared: "v4.99.0", want: "v4.99.0"},
		"a test":                      {info: test, source: cached + checkedVersion + "/db.go"},
		"a test with a newer one":     {info: test, source: cached + "v4.99.0/db.go", want: "v4.99.0"},
		"a test with a directory":     {info: test, source: "/src/badger/db.go", want: "/src/badger"},
		"a test with a vendored one":  {info: test, source: "/src/shop/vendor/" + badgerModule + "/db.go"},
	} {
		err := checkBuild(c.info, c.source, c.declared)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want an error only with %q", name, err, c.want)
		}
	}
}
