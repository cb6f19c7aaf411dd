package segment

import (
	"go/build"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/e2e/tier"
)

func TestLinknamesAreBuiltOnlyWithCheckedGoVersions(t *testing.T) {
	const linknames, fallback = "blocking_linux.go", "blocking_fallback_linux.go"
	for _, c := range []struct {
		releases, tags []string
		want           string
	}{
		{[]string{"go1.26"}, nil, linknames},
		{[]string{"go1.26", "go1.27"}, nil, fallback},
		{[]string{"go1.26"}, []string{"nolinkname"}, fallback},
	} {
		ctx := build.Default
		ctx.ReleaseTags, ctx.BuildTags = c.releases, c.tags
		pkg, err := ctx.ImportDir(".", 0)
		if err != nil {
			t.Fatal(err)
		}
		got := slices.DeleteFunc(pkg.GoFiles, func(f string) bool { return f != linknames && f != fallback })
		if !slices.Equal(got, []string{c.want}) {
			t.Errorf("releases %v, tags %v: built %v, want %s", c.releases, c.tags, got, c.want)
		}
	}
}

func TestThePackagePassesWithoutLinknames(t *testing.T) {
	tier.Long(t)
	cmd := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-tags=nolinkname", "-skip=^"+t.Name()+"$", ".")
	cmd.Env = append(os.Environ(), "SLUICE_LONG=")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", cmd, err, out)
	}
}
