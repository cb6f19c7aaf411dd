package catalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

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

// formatVersion is the only table format that the sink writes.
const formatVersion = 2

// parseMetadata returns metadata whose current schema, default spec and references exist.
func parseMetadata(text []byte) (Metadata, error) {
	var m struct {
		Metadata
		CurrentSnapshotID *int64 `json:"current-snapshot-id"`
	}
	err := json.Unmarshal(text, &m)
	if err != nil { // perhaps because of another format's types
		var format struct {
			Version int `json:"format-version"`
		}
		_ = json.Unmarshal(text, &format)
		m.FormatVersion = format.Version
	}
	switch {
	case m.FormatVersion == 1:
		return Metadata{}, errors.New("the table has format version 1, and the sink writes only 2; set the table's property format-version to 2")
	case m.FormatVersion > formatVersion:
		return Metadata{}, fmt.Errorf("the table has format version %d, and the sink writes only 2; use another table", m.FormatVersion)
	case err != nil:
		return Metadata{}, fmt.Errorf("invalid table metadata: %.300s", err)
	case m.FormatVersion != formatVersion || m.UUID == "" || m.Location == "" || slices.Contains(m.Schemas, nil) || m.Schema() == nil || m.Spec(m.DefaultSpecID) == nil:
		return Metadata{}, errors.New("invalid table metadata: it lacks its format version, UUID, location, schema or partition spec")
	}
	m.Location = strings.TrimRight(m.Location, "/")
	if m.Refs == nil {
		m.Refs = map[string]Ref{}
	}
	if _, ok := m.Refs[MainBranch]; !ok && m.CurrentSnapshotID != nil && *m.CurrentSnapshotID != -1 { // older writers know no refs
		m.Refs[MainBranch] = Ref{SnapshotID: *m.CurrentSnapshotID, Type: "branch"}
	}
	for name, ref := range m.Refs {
		if m.Snapshot(ref.SnapshotID) == nil {
			return Metadata{}, fmt.Errorf("invalid table metadata: it lacks the snapshot %d of %.100q", ref.SnapshotID, name)
		}
	}
	return m.Metadata, nil
}
