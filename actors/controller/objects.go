package controller

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Limits on objects.
const (
	maxObjectsOfKind  = 100_000
	maxObjectNameLen  = 512     // bytes
	maxObjectsRequest = 1 << 20 // bytes of all values
)

// ObjectAbsent as IfVersion requires that there is no such object.
const ObjectAbsent int64 = -1

// ErrObjectChanged reports that an object did not have the version that a change required.
var ErrObjectChanged = errors.New("it was changed concurrently")

// ObjectKind is the kind of an object. Each constant of this type in sluice must be in internal/cluster/inventory.
type ObjectKind = string

// Object is a JSON value that a feature keeps in the metadata. The controller does not interpret it.
type Object struct {
	Kind  ObjectKind      `json:"kind"`
	Name  string          `json:"name"`
	Value json.RawMessage `json:"value,omitempty"`
	// Version identifies the request that wrote Value. Versions are positive, and have no order.
	Version int64 `json:"version,omitempty"`
}

// ObjectChange writes an object, or deletes it if Value is empty.
type ObjectChange struct {
	Kind  ObjectKind
	Name  string
	Value json.RawMessage `json:",omitempty"`
	// IfVersion is the required Object.Version, ObjectAbsent, or 0 for any.
	IfVersion int64
}

// Objects returns the objects of a kind by name. The slice is the image's own.
func (i *Image) Objects(kind ObjectKind) []Object { return i.objects[kind] }

// Object finds one object.
func (i *Image) Object(kind ObjectKind, name string) (Object, bool) {
	if at, found := findObject(i.objects[kind], name); found {
		return i.objects[kind][at], true
	}
	return Object{}, false
}

func findObject(list []Object, name string) (at int, found bool) {
	return slices.BinarySearchFunc(list, name, func(o Object, name string) int { return strings.Compare(o.Name, name) })
}

// AlterObjects applies all changes or none.
func (r Ref) AlterObjects(ctx context.Context, changes ...ObjectChange) error {
	return r.one(ctx, AlterObjects{Changes: changes, Version: 1 + rand.Int64N(math.MaxInt64)})
}

func (m *machine) alterObjects(q AlterObjects) error {
	size, added := 0, map[string]int{}
	var conflict error
	for _, c := range q.Changes {
		old, exists := m.now().Object(c.Kind, c.Name)
		if size += len(c.Value); !exists && len(c.Value) > 0 {
			added[c.Kind]++
		}
		switch {
		case exists && old.Version == q.Version:
			return nil // a retry of a request whose answer was lost
		case len(c.Name) > maxObjectNameLen || !utf8.ValidString(c.Name):
			return refuse(kerr.InvalidRequest, "the name of a %s must be UTF-8 of at most %d bytes", c.Kind, maxObjectNameLen)
		case size > maxObjectsRequest || len(c.Value) > 0 && !json.Valid(c.Value):
			return refuse(kerr.InvalidRequest, "%s %q: a change must be JSON of at most %d bytes", c.Kind, c.Name, maxObjectsRequest)
		case len(m.now().Objects(c.Kind))+added[c.Kind] > maxObjectsOfKind:
			return refuse(kerr.PolicyViolation, "%s %q: the limit is %d; delete some first", c.Kind, c.Name, maxObjectsOfKind)
		case c.IfVersion == ObjectAbsent && exists, c.IfVersion > 0 && c.IfVersion != old.Version:
			conflict = fmt.Errorf("%s %q: %w", c.Kind, c.Name, ErrObjectChanged)
		}
	}
	if conflict != nil {
		return conflict
	}
	for _, c := range q.Changes {
		m.putObject(Object{c.Kind, c.Name, c.Value, q.Version})
	}
	return nil
}

func (m *machine) putObject(o Object) { m.stage(change{Object: &o}) }

func (e *edit) object(o Object) {
	if e.ownObjects == nil {
		e.ownObjects, e.image.objects = map[string]bool{}, cloned(e.image.objects)
	}
	list := e.image.objects[o.Kind]
	if !e.ownObjects[o.Kind] {
		e.ownObjects[o.Kind], list = true, slices.Clone(list)
	}
	switch at, found := findObject(list, o.Name); {
	case found && len(o.Value) == 0:
		list = slices.Delete(list, at, at+1)
	case found:
		list[at] = o
	case len(o.Value) > 0:
		list = slices.Insert(list, at, o)
	}
	e.image.objects[o.Kind] = list
}

// Mark names a subsystem that runs only in a cluster that has used it. A mark is never removed.
type Mark string

// The subsystems with a mark.
const (
	Fleet   Mark = "fleet"
	Links   Mark = "links"
	Tiering Mark = "tiering"
)

const markKind ObjectKind = "feature"

// Uses reports whether Use has succeeded for m, on any node.
func (i *Image) Uses(m Mark) bool {
	_, ok := i.Object(markKind, string(m))
	return ok
}

// Use records that the cluster uses m, which starts its services on all nodes.
func (r Ref) Use(ctx context.Context, m Mark) error {
	if r.Image().Uses(m) {
		return nil
	}
	return r.AlterObjects(ctx, ObjectChange{Kind: markKind, Name: string(m), Value: json.RawMessage("true")})
}
