package segment

import (
	"go/build"
	"slices"
	"testing"
)

// .ci/run also runs this package's tests with -tags nolinkname.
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
