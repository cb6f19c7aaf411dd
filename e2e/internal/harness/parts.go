package harness

import (
	"encoding/json"
	"testing"
)

// Part is an actor as sluice actor tree shows it.
type Part struct {
	Path     string
	State    string
	Reason   string
	Restarts int
	Mailbox  int
	Children []Part
}

// Parts are the actors of the node whose data is in dir, by path.
func Parts(t *testing.T, dir string) map[string]Part {
	t.Helper()
	out, errs, code := Call(t, "actor", "tree", "--server", dir, "-o", "json")
	var root Part
	if err := json.Unmarshal([]byte(out), &root); code != 0 || err != nil {
		t.Fatalf("actor tree: exit code %d, %v\n%s%s", code, err, out, errs)
	}
	all := map[string]Part{}
	var add func(p Part)
	add = func(p Part) {
		all[p.Path] = p
		for _, c := range p.Children {
			add(c)
		}
	}
	add(root)
	return all
}
