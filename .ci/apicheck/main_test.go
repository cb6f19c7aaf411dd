package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// module writes a module with the packages a, api and user, which refers to a's type.
func module(t *testing.T, a, api string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":       "module m\ngo 1.26\n",
		"a/a.go":       "package a\n" + a,
		"api/api.go":   "package api\n" + api,
		"user/user.go": "package user\nimport \"m/a\"\nfunc Use(*a.T) {}\n",
	} {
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

func TestAMovedTypeIsComparedAsIfItHadStayed(t *testing.T) {
	const (
		types   = "type T struct{ F int }\nfunc (T) M() {}\ntype U struct{ F int }\ntype I interface{ M() }\ntype G[P any] struct{ V P }\n"
		aliases = "import \"m/api\"\ntype T = api.T\ntype U = api.U\ntype I = api.I\ntype G[P any] = api.G[P]\n"
	)
	old := module(t, types, "")
	for name, c := range map[string]struct{ a, api, want string }{
		"moved":           {aliases, types, ""},
		"field changed":   {aliases, strings.Replace(types, "F int", "F string", 1), "T.F: changed"},
		"method removed":  {aliases, strings.Replace(types, "func (T) M() {}", "", 1), "T.M: removed"},
		"interface grown": {aliases, strings.Replace(types, "{ M() }", "{ M(); N() }", 1), "I.N: added"},
		"generic changed": {aliases, strings.Replace(types, "V P", "V []P", 1), ".V: changed"},
		"generic limited": {strings.Replace(aliases, "G[P any]", "G[P comparable]", 1), types, "G: changed"},
		"alias missing":   {strings.Replace(aliases, "type U = api.U", "", 1), types, "U: removed"},
	} {
		broken, err := incompatible(old, module(t, c.a, c.api))
		got := strings.Join(broken, "\n")
		if err != nil || !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}
}
