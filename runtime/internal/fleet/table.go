package fleet

import (
	"encoding/json"
	"fmt"
	"sync"

	"github.com/sluicehq/sluice/actors/controller"
)

// table is one kind of object in the cluster's metadata. It decodes each version once, so the
// values are shared and must not be changed.
type table[T any] struct {
	kind controller.ObjectKind

	mu      sync.Mutex
	decoded map[string]row[T]
}

// row is an object. The version of a missing one is controller.ObjectAbsent, and its value nil.
type row[T any] struct {
	name    string
	version int64
	value   *T
}

func (t *table[T]) get(image *controller.Image, name string) row[T] {
	o, ok := image.Object(t.kind, name)
	if !ok {
		return row[T]{name: name, version: controller.ObjectAbsent}
	}
	return t.decode(image, o)
}

// all returns the rows by name.
func (t *table[T]) all(image *controller.Image) []row[T] {
	objects := image.Objects(t.kind)
	rows := make([]row[T], len(objects))
	for i, o := range objects {
		rows[i] = t.decode(image, o)
	}
	return rows
}

func (t *table[T]) decode(image *controller.Image, o controller.Object) row[T] {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.decoded[o.Name]; r.version == o.Version {
		return r
	}
	if t.decoded == nil || len(t.decoded) > 2*len(image.Objects(t.kind)) { // forget the deleted ones
		t.decoded = map[string]row[T]{}
	}
	r := row[T]{o.Name, o.Version, new(T)}
	if err := json.Unmarshal(o.Value, r.value); err != nil {
		panic(fmt.Errorf("%s %q: %w", t.kind, o.Name, err)) // only replace writes them
	}
	t.decoded[o.Name] = r
	return r
}

// replace returns the change from old to value, which fails if old is outdated. Nil deletes.
func (t *table[T]) replace(old row[T], value *T) controller.ObjectChange {
	c := controller.ObjectChange{Kind: t.kind, Name: old.name, IfVersion: old.version}
	if value != nil {
		c.Value = encode(value)
	}
	return c
}
