package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/apache/iceberg-go"
)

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
