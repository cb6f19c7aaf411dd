package inventory

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestDiff(t *testing.T) {
	item := func(kind, name, value string) Item { return Item{kind, name, json.RawMessage(value)} }
	have := []Item{item(User, "a", "1"), item(User, "b", "1"), item(ACL, "a", "1")}
	want := []Item{item(User, "a", "1"), item(User, "b", "2"), item("embedder", "a", "1")}
	puts, deletions := Diff(have, want)
	if !reflect.DeepEqual(puts, want[1:]) || !reflect.DeepEqual(deletions, []Item{{Kind: ACL, Name: "a"}}) {
		t.Errorf("got %s and %s", puts, deletions)
	}
}
