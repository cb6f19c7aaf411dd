package manual

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

const (
	cataloguePage   = "docs/internals/fault-catalogue.md"
	catalogueFaults = 32
)

var (
	// A tier's label holds for the tests after it, to the end of the row.
	catalogueToken = regexp.MustCompile("\\b(default|long|full):|`(?:([\\w/]+)\\.)?(Test\\w+)`")
	catalogueFull  = regexp.MustCompile(`(?m)^\ttier\.Full\(t\)`)
	catalogueLong  = regexp.MustCompile(`(?m)^\ttier\.(Long|Slow|Medium)\(t\)`)
)

// catalogueTestsIn returns the body of each test of a package, by name.
func catalogueTestsIn(t *testing.T, root fs.FS, dir string) map[string]string {
	t.Helper()
	files, err := fs.Glob(root, path.Join(dir, "*_test.go"))
	harness.Must(t, err)
	bodies := map[string]string{}
	for _, file := range files {
		text, err := fs.ReadFile(root, file)
		harness.Must(t, err)
		for _, test := range strings.Split(string(text), "\nfunc Test")[1:] {
			name, _, _ := strings.Cut(test, "(")
			bodies["Test"+name], _, _ = strings.Cut(test, "\n}\n")
		}
	}
	return bodies
}

// catalogueMistakes checks the page against the tests. It sees a test's tier only where the
// test itself asks for it, not where a helper does.
func catalogueMistakes(t *testing.T, root fs.FS, faults int) (errs []error) {
	t.Helper()
	text, err := fs.ReadFile(root, cataloguePage)
	harness.Must(t, err)
	page, packages, covered := docPage{path: cataloguePage}, map[string]map[string]string{}, map[string]bool{}
	for i, line := range strings.Split(string(text), "\n") {
		row, _, _ := strings.Cut(strings.TrimPrefix(line, "| "), " |")
		tier := ""
		for _, token := range catalogueToken.FindAllStringSubmatch(line, -1) {
			if token[1] != "" {
				tier = token[1]
				continue
			}
			dir, name := cmp.Or(token[2], "e2e/*"), token[3]
			if packages[dir] == nil {
				packages[dir] = catalogueTestsIn(t, root, dir)
			}
			body, exists := packages[dir][name]
			switch {
			case !exists:
				errs = append(errs, page.errorf(i+1, "%s has no %s", dir, name))
			case tier == "" || tier != "full" && catalogueFull.MatchString(body) || tier == "default" && catalogueLong.MatchString(body):
				errs = append(errs, page.errorf(i+1, "%s does not run in the tier %q", name, tier))
			}
			covered[row] = true
		}
	}
	for n := 1; n <= faults; n++ {
		if !covered[fmt.Sprint("F", n)] {
			errs = append(errs, page.errorf(1, "no row gives F%d a test", n))
		}
	}
	return errs
}

func TestCatalogueNamesRealTestsForEveryFault(t *testing.T) {
	reportAll(t, catalogueMistakes(t, repository, catalogueFaults))
}

func TestCatalogueCheckFindsMissingTestsTiersAndFaults(t *testing.T) {
	root := fstest.MapFS{
		"e2e/a/a_test.go": {Data: []byte("package a\nfunc TestSlow(t *testing.T) {\n\ttier.Full(t)\n}\n")},
		"store/a_test.go": {Data: []byte("package store\nfunc TestFast(t *testing.T) {\n}\n")},
		cataloguePage: {Data: []byte("| F1 | default: `store.TestFast`<br>full: `TestSlow` |\n" +
			"| F2 | long: `TestSlow`, `TestFast` |\n| F3 | none |\n")},
	}
	wantErrors(t, catalogueMistakes(t, root, 3),
		cataloguePage+`:2: TestSlow does not run in the tier "long"`, cataloguePage+":2: e2e/* has no TestFast", cataloguePage+":1: no row gives F3")
}
