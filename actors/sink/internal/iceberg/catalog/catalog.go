// Package catalog loads, creates and commits to Iceberg tables, through a REST catalog or in a directory.
package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
)

var (
	// ErrNoTable says that a table does not exist.
	ErrNoTable = errors.New("the table does not exist")
	// ErrNoRenames is the answer to Find where no table can be renamed.
	ErrNoRenames = errors.New("tables cannot be renamed here")
	// ErrConflict says that the table has changed. That may have been by this very commit, if a proxy has repeated it.
	ErrConflict = errors.New("another writer has changed the table")
)

// Catalog is the tables of one namespace. It is safe for concurrent use.
type Catalog interface {
	// Check fails if tables could not be written, such as for a wrong address or credential. It leaves nothing behind.
	Check(ctx context.Context) error
	Load(ctx context.Context, name string) (*Table, error)
	// Find loads the table with a UUID, whatever its name is. It may have to load all.
	Find(ctx context.Context, uuid string) (*Table, error)
	// Create makes a table of format 2, and its namespace. The result may have other field ids than schema.
	Create(ctx context.Context, name string, schema *iceberg.Schema, spec iceberg.PartitionSpec, properties map[string]string) (*Table, error)
	// Commit applies a change atomically, and never retries one that may have been applied.
	// After any error but ErrConflict the outcome is unknown, and the change can still be applied later.
	Commit(ctx context.Context, base *Table, change Change) (*Table, error)
	Close()
}

// Table is one version of a table. It does not change.
type Table struct {
	Name string
	Metadata
	// Files has the table's credentials, and works until the Catalog is closed.
	Files storage.Files

	version *version // of a table in a directory
}

// Change is a commit. It conflicts if the table was replaced by another of its name.
type Change struct {
	// Snapshot becomes the head of main, which must not have moved.
	Snapshot *Snapshot
	// Schema becomes the current one, under a free schema id. The table's schema must not have changed.
	Schema *iceberg.Schema
	// Expire removes snapshots. No branch or tag must have moved.
	Expire []int64
	// Properties are set. Alone, they need main not to have moved.
	Properties map[string]string
}

// pinsMain reports whether a change conflicts with another writer's snapshot.
func (c Change) pinsMain() bool { return c.Snapshot != nil || len(c.Expire) > 0 || c.Schema == nil }

// conflict returns ErrConflict if a change that was made for base does not fit current.
func (c Change) conflict(base, current *Metadata) error {
	why := ""
	switch {
	case current.UUID != base.UUID:
		why = "it was created again"
	case c.pinsMain() && current.Refs[MainBranch].SnapshotID != base.Refs[MainBranch].SnapshotID:
		why = "its head has moved"
	case c.Snapshot != nil && c.Snapshot.SequenceNumber <= current.LastSequenceNumber:
		why = "the snapshot's sequence number is taken"
	case c.Schema != nil && (current.CurrentSchemaID != base.CurrentSchemaID || current.LastColumnID != base.LastColumnID):
		why = "it has another schema"
	case len(c.Expire) > 0 && !maps.EqualFunc(current.Refs, base.Refs, func(a, b Ref) bool { return a.SnapshotID == b.SnapshotID }):
		why = "a branch or a tag has changed"
	default:
		return nil
	}
	return fmt.Errorf("%w: %s", ErrConflict, why)
}

// numbered returns a schema under the id that it has in the table, or else under a free one.
func (m *Metadata) numbered(s *iceberg.Schema) (_ *iceberg.Schema, isNew bool) {
	if i := slices.IndexFunc(m.Schemas, s.Equals); i >= 0 {
		return m.Schemas[i], false
	}
	id := 0
	for _, known := range m.Schemas {
		id = max(id, known.ID+1)
	}
	return iceberg.NewSchemaWithIdentifiers(id, s.IdentifierFieldIDs, s.Fields()...), true
}

// WithSchema returns t as a Change.Schema will leave it, to build a snapshot for the same commit.
func (t *Table) WithSchema(s *iceberg.Schema) *Table {
	next := *t
	s, isNew := t.numbered(s)
	next.CurrentSchemaID = s.ID
	if isNew {
		next.Schemas = append(slices.Clip(t.Schemas), s)
	}
	return &next
}

// members is a JSON object of a request.
type members = map[string]any

// requirements are the conditions of conflict for a REST catalog. The protocol has none against a new tag.
func (c Change) requirements(base *Metadata) []members {
	list := []members{{"type": "assert-table-uuid", "uuid": base.UUID}}
	if _, hasMain := base.Refs[MainBranch]; !hasMain && c.pinsMain() {
		list = append(list, members{"type": "assert-ref-snapshot-id", "ref": MainBranch, "snapshot-id": nil})
	}
	for _, name := range slices.Sorted(maps.Keys(base.Refs)) {
		if len(c.Expire) > 0 || name == MainBranch && c.pinsMain() {
			list = append(list, members{"type": "assert-ref-snapshot-id", "ref": name, "snapshot-id": base.Refs[name].SnapshotID})
		}
	}
	if c.Schema != nil {
		list = append(list,
			members{"type": "assert-current-schema-id", "current-schema-id": base.CurrentSchemaID},
			members{"type": "assert-last-assigned-field-id", "last-assigned-field-id": base.LastColumnID})
	}
	return list
}

func (c Change) updates(base *Metadata) []any {
	const lastAdded = -1
	list := []any{}
	if c.Schema != nil {
		schema, isNew := base.numbered(c.Schema)
		id := schema.ID
		if isNew {
			id = lastAdded
			list = append(list, members{"action": "add-schema", "schema": schema, "last-column-id": max(base.LastColumnID, schema.HighestFieldID())})
		}
		list = append(list, members{"action": "set-current-schema", "schema-id": id})
	}
	if c.Snapshot != nil {
		list = append(list, members{"action": "add-snapshot", "snapshot": c.Snapshot}, struct {
			Action string `json:"action"`
			Name   string `json:"ref-name"`
			Ref
		}{"set-snapshot-ref", MainBranch, base.mainAt(c.Snapshot.ID)})
	}
	if len(c.Expire) > 0 {
		list = append(list, members{"action": "remove-snapshots", "snapshot-ids": c.Expire})
	}
	if len(c.Properties) > 0 {
		list = append(list, members{"action": "set-properties", "updates": c.Properties})
	}
	return list
}

// mainAt returns the main branch with a new head, and with the retention that it has.
func (m *Metadata) mainAt(id int64) Ref {
	main := m.Refs[MainBranch]
	main.SnapshotID, main.Type = id, "branch"
	return main
}
