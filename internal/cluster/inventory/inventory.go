// Package inventory declares the state of a cluster, once. Backups, the tier and a standby all
// carry what it lists, so a feature needs no code in any of them.
//
// The state has four parts: items of the metadata ([Kind]), topics ([RoleOf]), what coordinators keep
// (package coordinated), and each partition's own state (actors/partition/inventory.go).
package inventory

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
)

// Item is one entry of the metadata. In a change, an Item without a Value deletes it.
type Item struct {
	Kind  string          `json:"kind"`
	Name  string          `json:"name"`
	Value json.RawMessage `json:"value,omitempty"`
}

// Compare orders items by kind and name. Kinds are in the order in which they must be written.
func Compare(a, b Item) int {
	return cmp.Or(cmp.Compare(rank(a.Kind), rank(b.Kind)), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
}

// Diff returns the items of want that have lacks or has another value for, and the deletions of
// those that only have has. Both lists must be sorted by Compare.
func Diff(have, want []Item) (puts, deletions []Item) {
	for _, item := range want {
		if at, found := slices.BinarySearchFunc(have, item, Compare); !found || !bytes.Equal(have[at].Value, item.Value) {
			puts = append(puts, item)
		}
	}
	for _, item := range have {
		if _, found := slices.BinarySearchFunc(want, item, Compare); !found {
			deletions = append(deletions, Item{Kind: item.Kind, Name: item.Name})
		}
	}
	return puts, deletions
}
