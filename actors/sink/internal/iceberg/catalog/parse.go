package catalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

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
