package main

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// checkout writes a module. Each folder is a package, of which the text follows the package clause.
func checkout(t *testing.T, folders map[string]string, reasons string) string {
	t.Helper()
	dir := t.TempDir()
	files := map[string]string{
		"go.mod":    "module example.com/m\ngo 1.27\n",
		packageList: "# All.\n\n# For embedders.\nsdk: . more\n\n# Others.\nother: .\n",
		reasonList:  "# A comment: no entry.\n" + reasons,
	}
	for folder, text := range folders {
		files[folder+"/p.go"] = "package " + filepath.Base(folder) + "\n" + strings.ReplaceAll(text, `"m/`, `"example.com/m/`)
	}
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// withUser writes a module with the packages a, api and user, which refers to a's type.
func withUser(t *testing.T, a, api string) string {
	t.Helper()
	return checkout(t, map[string]string{"a": a, "api": api, "user": "import \"m/a\"\nfunc Use(*a.T) {}\n"}, "")
}

// expect wants no problem for "", and else one that contains want.
func expect(t *testing.T, name, oldDir, newDir string, last bool, want string) []string {
	t.Helper()
	problems, err := check(oldDir, newDir, last)
	got := strings.Join(problems, "\n")
	if err != nil || !strings.Contains(got, want) || (got == "") != (want == "") {
		t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
	}
	return problems
}

func TestAMovedTypeIsComparedAsIfItHadStayed(t *testing.T) {
	const (
		types   = "type T struct{ F int }\nfunc (T) M() {}\ntype U struct{ F int }\ntype I interface{ M() }\ntype G[P any] struct{ V P }\n"
		aliases = "import \"m/api\"\ntype T = api.T\ntype U = api.U\ntype I = api.I\ntype G[P any] = api.G[P]\n"
	)
	old := withUser(t, types, "")
	for name, c := range map[string]struct{ a, api, want string }{
		"moved":           {aliases, types, ""},
		"field changed":   {aliases, strings.Replace(types, "F int", "F string", 1), "T.F: changed"},
		"method removed":  {aliases, strings.Replace(types, "func (T) M() {}", "", 1), "a.T.M: removed"},
		"interface grown": {aliases, strings.Replace(types, "{ M() }", "{ M(); N() }", 1), "I.N: added"},
		"generic changed": {aliases, strings.Replace(types, "V P", "V []P", 1), ".V: changed"},
		"generic limited": {strings.Replace(aliases, "G[P any]", "G[P comparable]", 1), types, "G: changed"},
		"alias missing":   {strings.Replace(aliases, "type U = api.U", "", 1), types, "U: removed"},
	} {
		expect(t, name, old, withUser(t, c.a, c.api), false, c.want)
	}
}

func TestAnInternalPackageMayMoveButItsExposedTypesMayNotChange(t *testing.T) {
	const (
		x = `type Aliased struct{ F int }
func (Aliased) M() {}
type Result struct{ G int; Next *Deep }
func (*Result) N(int) {}
type Deep struct{ H int }
type Field interface{ O() }
type Embedded struct{ E int }
type Generic[P any] struct{ V P }
type Kind int
const First Kind = 1
type Twin Result
type Hidden struct{ I int }
`
		a = `type Alias = x.Aliased
type List[P any] = x.Generic[P]
type Options struct{ x.Embedded; Field x.Field; Numbers x.Generic[int] }
const First = x.First
func Get() *x.Result { return nil }
`
		b = "func Put(*x.Result) {}\n"
	)
	at := func(folder string, changes ...string) string {
		change, imports := strings.NewReplacer(changes...).Replace, "import x \"m/"+folder+"\"\n"
		return checkout(t, map[string]string{folder: change(x), "a": imports + change(a), "b": imports + change(b)}, "")
	}
	old := at("internal/x")
	for _, folder := range []string{"internal/x", "internal/group/x", "internal/renamed"} {
		for name, c := range map[string]struct{ from, to, want string }{
			"unchanged":                    {"", "", ""},
			"a type is renamed":            {"Deep", "Deeper", ""},
			"a hidden type changes":        {"I int", "I string", ""},
			"not comparable":               {"H int", "H int; h []int", ""},
			"an alias loses a method":      {"func (Aliased) M() {}", "", "Aliased.M: removed"},
			"an alias's field changes":     {"F int", "F string", "Aliased.F: changed"},
			"a result loses a field":       {"G int;", "", "Result.G: removed"},
			"a result's method changes":    {"N(int)", "N(string)", "Result).N: changed"},
			"the field of a field changes": {"H int", "H bool", "Deep.H: changed"},
			"an interface grows":           {"O()", "O(); P()", "Field.P: added"},
			"an embedded field goes":       {"E int", "", "a.Options.E: removed"},
			"a generic field changes":      {"V P", "V []P", "Generic.V: changed"},
			"one type becomes two":         {"Put(*x.Result)", "Put(*x.Twin)", "b.Put: changed"},
		} {
			expect(t, folder+": "+name, old, at(folder, c.from, c.to), true, c.want)
		}
	}
}

func TestARemovedPackageIsABreak(t *testing.T) {
	expect(t, "removed", checkout(t, map[string]string{"a": "", "b": ""}, ""), checkout(t, map[string]string{"a": ""}, ""), false, "b: removed")
}

func TestANewNameOutsideTheStablePackagesNeedsAReason(t *testing.T) {
	released := map[string]string{
		"sdk":        "import \"m/internal/x\"\ntype S struct{}\ntype Shared = x.Shared\n",
		"other":      "import (\"m/internal/x\"; \"m/sdk\")\ntype T struct{ *base }\ntype base struct{ *T }\ntype A = x.X\ntype S = sdk.S\ntype Shared = x.Shared\n",
		"internal/x": "type X struct{}\ntype Shared struct{}\n",
	}
	old := checkout(t, released, "")
	for name, c := range map[string]struct{ folder, from, to, reasons, want string }{ // without from, to is appended
		"nothing":               {"other", "", "func f() {}", "", ""},
		"a function":            {"other", "", "func F() {}", "", "other.F is new"},
		"a type with a field":   {"other", "", "type U struct{ F int }", "", "other.U is new"},
		"a method":              {"other", "", "func (*T) M() {}", "", "other.T.M is new"},
		"a field":               {"other", "{ *base }", "{ *base; F int }", "", "other.T.F is new"},
		"an embedded field":     {"other", "{ *T }", "{ *T; F int }", "", "other.T.F is new"},
		"an embedded method":    {"other", "", "func (*base) M() {}", "", "other.T.M is new"},
		"a method of an alias":  {"internal/x", "", "func (*X) M() {}", "", "other.A.M is new"},
		"a field of an alias":   {"internal/x", "X struct{}", "X struct{ F int }", "", "other.A.F is new"},
		"a package":             {"other/fresh", "", "func F() {}", "", "other/fresh is new"},
		"below a stable one":    {"sdk/unlisted", "", "", "", "sdk/unlisted is new"},
		"an internal name":      {"internal/x", "", "func F() {}", "", ""},
		"an internal package":   {"other/internal/y", "", "func F() {}", "", ""},
		"a stable package":      {"sdk/more", "", "func F() {}", "", ""},
		"a stable method":       {"sdk", "", "func (S) M() {}", "", ""},
		"a stable alias's":      {"internal/x", "", "func (Shared) M() {}", "", ""},
		"names with a reason":   {"other", "", "func (T) M() {}\ntype U struct{ F int }", "other T.M U: for the node\n", ""},
		"a package with one":    {"other/fresh", "", "func F() {}", "other/fresh: for the node\n", ""},
		"an empty reason":       {"other", "", "func F() {}", "other F: \n", "other.F is new"},
		"no reason":             {"other", "", "func F() {}", "other F\n", "other.F is new"},
		"an entry for nothing":  {"other", "", "", "other F: for the node\n", "other.F is no new name"},
		"an entry for an old":   {"other", "", "", "other: all of it\n", "other is no new name"},
		"an entry for a stable": {"sdk", "", "func F() {}", "sdk F: for embedders\n", "sdk.F is no new name"},
	} {
		now := maps.Clone(released)
		if c.from == "" {
			now[c.folder] += c.to
		} else {
			now[c.folder] = strings.Replace(now[c.folder], c.from, c.to, 1)
		}
		if problems := expect(t, name, old, checkout(t, now, c.reasons), true, c.want); len(problems) > 1 {
			t.Errorf("%s: got %q, want one problem", name, problems)
		}
	}
}
