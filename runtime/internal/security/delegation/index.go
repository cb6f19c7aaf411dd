package delegation

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
)

// ObjectKind is the kind of the tokens among the metadata's objects.
const ObjectKind = "delegation-token"

// index is the decoded tokens of one image of the metadata. It never changes.
type index struct {
	objects []controller.Object
	entries []*entry // one for each of objects, so sorted by id
}

type entry struct {
	Token
	version int64 // of its object
	ownKey  bool  // it was issued with this node's key
}

// isOf relies on images sharing the list of a kind until one of its objects changes.
func (x *index) isOf(objects []controller.Object) bool {
	return len(x.objects) == len(objects) && (len(objects) == 0 || &x.objects[0] == &objects[0])
}

// updated returns the index of objects. It decodes only those that x does not have.
func (x *index) updated(objects []controller.Object, c Config) *index {
	next := &index{objects: objects, entries: make([]*entry, len(objects))}
	old := x.entries
	for i, o := range objects {
		for len(old) > 0 && old[0].ID < o.Name {
			old = old[1:]
		}
		if len(old) > 0 && old[0].ID == o.Name && old[0].version == o.Version {
			next.entries[i] = old[0]
		} else {
			next.entries[i] = decode(o, c)
		}
	}
	return next
}

func decode(o controller.Object, c Config) *entry {
	t := Token{ID: o.Name}
	if json.Unmarshal(o.Value, &t) != nil {
		t = Token{ID: o.Name} // expired, so it is refused and swept
	}
	return &entry{Token: t, version: o.Version, ownKey: c.issued(t)}
}

func put(t Token, ifVersion int64) controller.ObjectChange {
	value, _ := json.Marshal(t) // strings and numbers always encode
	return controller.ObjectChange{Kind: ObjectKind, Name: t.ID, Value: value, IfVersion: ifVersion}
}

// byID returns nil if there is no such token.
func (x *index) byID(id string) *entry {
	if at, found := slices.BinarySearchFunc(x.entries, id, func(e *entry, id string) int { return strings.Compare(e.ID, id) }); found {
		return x.entries[at]
	}
	return nil
}

// byHMAC returns nil if there is no such token.
func (x *index) byHMAC(mac []byte) *entry {
	digest := digestOf(mac)
	if at := slices.IndexFunc(x.entries, func(e *entry) bool { return bytes.Equal(e.Digest, digest) }); at >= 0 {
		return x.entries[at]
	}
	return nil
}

func (x *index) count(matches func(*entry) bool) (n int) {
	for _, e := range x.entries {
		if matches(e) {
			n++
		}
	}
	return n
}

// checkKey fails unless this node's key issued the newest unexpired token. While the nodes' keys
// differ, it fails on some of them. After a change of the key it passes from the next token on.
func (x *index) checkKey(now time.Time) error {
	var newest *entry
	for _, e := range x.entries {
		if !e.Expired(now) && (newest == nil || e.IssuedMs > newest.IssuedMs) {
			newest = e
		}
	}
	if newest == nil || newest.ownKey {
		return nil
	}
	return errors.New("this node lacks the key of the newest one; give all nodes the same --delegation-token-key-file, or create a token if you changed it")
}
