package harness

import (
	"encoding/json"
	"testing"
)

// Actor is what sluice actor tree shows of one.
type Actor struct {
	Path     string
	State    string
	Reason   string
	Restarts int
	Mailbox  int
	Children []Actor
}

// Actors are those of the node whose data is in dir, by path.
func Actors(t *testing.T, dir string) map[string]Actor {
	t.Helper()
	out, errs, code := Call(t, "actor", "tree", "--server", dir, "-o", "json")
	var root Actor
	if err := json.Unmarshal([]byte(out), &root); code != 0 || err != nil {
		t.Fatalf("actor tree: exit code %d, %v\n%s%s", code, err, out, errs)
	}
	all := map[string]Actor{}
	var add func(a Actor)
	add = func(a Actor) {
		all[a.Path] = a
		for _, c := range a.Children {
			add(c)
		}
	}
	add(root)
	return all
}
