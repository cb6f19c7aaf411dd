package catalog

import (
	"iter"
	"slices"

	"github.com/apache/iceberg-go"
)

// MainBranch is the branch that queries read.
const MainBranch = "main"

// Metadata is the part of a table's metadata.json that the sink reads.
type Metadata struct {
	FormatVersion      int                     `json:"format-version"`
	UUID               string                  `json:"table-uuid"`
	Location           string                  `json:"location"` // without a slash at its end
	LastSequenceNumber int64                   `json:"last-sequence-number"`
	LastColumnID       int                     `json:"last-column-id"`
	Schemas            []*iceberg.Schema       `json:"schemas"`
	CurrentSchemaID    int                     `json:"current-schema-id"`
	Specs              []iceberg.PartitionSpec `json:"partition-specs"`
	DefaultSpecID      int                     `json:"default-spec-id"`
	DefaultSortOrderID int                     `json:"default-sort-order-id"` // 0 is unsorted
	SortOrders         []sortOrder             `json:"sort-orders"`
	Properties         map[string]string       `json:"properties"`
	Snapshots          []Snapshot              `json:"snapshots"`
	Refs               map[string]Ref          `json:"refs"` // has MainBranch unless the table is empty
}

type sortOrder struct {
	ID     int `json:"order-id"`
	Fields []struct {
		SourceID int `json:"source-id"`
	} `json:"fields"`
}

// Snapshot is the state of a table after a commit.
type Snapshot struct {
	ID             int64             `json:"snapshot-id"`
	ParentID       *int64            `json:"parent-snapshot-id,omitempty"`
	SequenceNumber int64             `json:"sequence-number"`
	TimestampMs    int64             `json:"timestamp-ms"`
	ManifestList   string            `json:"manifest-list"`
	Summary        map[string]string `json:"summary"`
	SchemaID       *int              `json:"schema-id,omitempty"`
}

// Ref is a branch or a tag.
type Ref struct {
	SnapshotID         int64  `json:"snapshot-id"`
	Type               string `json:"type"`
	MinSnapshotsToKeep *int   `json:"min-snapshots-to-keep,omitempty"`
	MaxSnapshotAgeMs   *int64 `json:"max-snapshot-age-ms,omitempty"`
	MaxRefAgeMs        *int64 `json:"max-ref-age-ms,omitempty"`
}

// Schema returns the current schema.
func (m *Metadata) Schema() *iceberg.Schema {
	if i := slices.IndexFunc(m.Schemas, func(s *iceberg.Schema) bool { return s.ID == m.CurrentSchemaID }); i >= 0 {
		return m.Schemas[i]
	}
	return nil
}

// SortColumns returns the field ids by which the table is sorted.
func (m *Metadata) SortColumns() (ids []int) {
	for _, order := range m.SortOrders {
		for _, field := range order.Fields {
			if order.ID == m.DefaultSortOrderID {
				ids = append(ids, field.SourceID)
			}
		}
	}
	return ids
}

// Spec returns a partition spec, or nil.
func (m *Metadata) Spec(id int) *iceberg.PartitionSpec {
	for i := range m.Specs {
		if m.Specs[i].ID() == id {
			return &m.Specs[i]
		}
	}
	return nil
}

// Snapshot returns a snapshot that has not expired, or nil.
func (m *Metadata) Snapshot(id int64) *Snapshot {
	for i := range slices.Backward(m.Snapshots) {
		if m.Snapshots[i].ID == id {
			return &m.Snapshots[i]
		}
	}
	return nil
}

// Head returns the snapshot that queries read, or nil.
func (m *Metadata) Head() *Snapshot {
	if main, ok := m.Refs[MainBranch]; ok {
		return m.Snapshot(main.SnapshotID)
	}
	return nil
}

// Ancestors yields a snapshot, which may be nil, and then its parents until one has expired.
func (m *Metadata) Ancestors(from *Snapshot) iter.Seq[*Snapshot] {
	return func(yield func(*Snapshot) bool) {
		s := from
		for range m.Snapshots { // which ends a cycle
			if s == nil || !yield(s) || s.ParentID == nil {
				return
			}
			s = m.Snapshot(*s.ParentID)
		}
	}
}

// Descends reports whether the head is known to be the snapshot with this id, or to have come from it.
func (m *Metadata) Descends(id int64) bool {
	for s := range m.Ancestors(m.Head()) {
		if s.ID == id || s.ParentID != nil && *s.ParentID == id {
			return true
		}
	}
	return false
}
