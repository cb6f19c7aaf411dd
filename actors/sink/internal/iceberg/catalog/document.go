package catalog

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/apache/iceberg-go"
)

// defaultPreviousVersions is Iceberg's default for write.metadata.previous-versions-max.
const defaultPreviousVersions = 100

// object is a JSON object whose members stay as they were written.
type object = map[string]json.RawMessage

// document is a whole metadata.json. What the sink does not know of it is written back unchanged.
// A document does not change; the next shares what is equal.
type document struct {
	Metadata `json:"-"`
	parts    `json:"-"`
	members  object // those that parts does not have
}

// parts are the members that a commit edits. RawSchemas and RawSnapshots run parallel to Metadata's lists.
type parts struct {
	UpdatedMs    int64             `json:"last-updated-ms"`
	RawSchemas   []json.RawMessage `json:"schemas"`
	RawSnapshots []json.RawMessage `json:"snapshots"`
	RawRefs      map[string]object `json:"refs"`
	SnapshotLog  []logEntry        `json:"snapshot-log"`
	MetadataLog  []logEntry        `json:"metadata-log"`
	// Statistics are optional, and belong to snapshots.
	Statistics          []object `json:"statistics"`
	PartitionStatistics []object `json:"partition-statistics"`
}

// logEntry says since when a snapshot or a metadata file was current.
type logEntry struct {
	TimestampMs int64  `json:"timestamp-ms"`
	SnapshotID  *int64 `json:"snapshot-id,omitempty"`
	File        string `json:"metadata-file,omitempty"`
}

func parseDocument(text []byte) (document, error) {
	m, err := parseMetadata(text)
	if err != nil {
		return document{}, err
	}
	d := document{Metadata: m}
	if err := errors.Join(json.Unmarshal(text, &d.parts), json.Unmarshal(text, &d.members)); err != nil {
		return document{}, fmt.Errorf("invalid table metadata: %.300s", err)
	}
	for name := range d.edited() {
		delete(d.members, name)
	}
	return d, nil
}

func newDocument(location string, schema *iceberg.Schema, spec iceberg.PartitionSpec, properties map[string]string, now time.Time) (document, error) {
	const firstPartitionID = 1000
	schema, _ = new(Metadata).numbered(schema)
	text, err := json.Marshal(map[string]any{
		"format-version": formatVersion, "table-uuid": newUUID(), "location": location, "last-updated-ms": now.UnixMilli(),
		"schemas": []any{schema}, "current-schema-id": schema.ID, "last-column-id": schema.HighestFieldID(),
		"partition-specs": []any{spec}, "default-spec-id": spec.ID(), "last-partition-id": max(spec.LastAssignedFieldID(), firstPartitionID-1),
		"sort-orders": json.RawMessage(`[{"order-id":0,"fields":[]}]`), "default-sort-order-id": 0,
		"properties": properties,
	})
	if err != nil {
		return document{}, err
	}
	return parseDocument(text)
}

func newUUID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	b[6] = b[6]&0x0f | 0x40
	b[8] = b[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// edited returns the members that a commit may change. None is null, which Java refuses.
func (d document) edited() map[string]any {
	head := int64(-1)
	if main, ok := d.Refs[MainBranch]; ok {
		head = main.SnapshotID
	}
	return map[string]any{
		"last-updated-ms": d.UpdatedMs, "last-sequence-number": d.LastSequenceNumber, "properties": copyOf(d.Properties),
		"schemas": d.RawSchemas, "current-schema-id": d.CurrentSchemaID, "last-column-id": d.LastColumnID,
		"snapshots": orEmpty(d.RawSnapshots), "current-snapshot-id": head, "refs": copyOf(d.RawRefs),
		"snapshot-log": orEmpty(d.SnapshotLog), "metadata-log": orEmpty(d.MetadataLog),
		"statistics": orEmpty(d.Statistics), "partition-statistics": orEmpty(d.PartitionStatistics),
	}
}

func (d document) encode() ([]byte, error) {
	members := d.edited()
	for name, value := range d.members {
		members[name] = value
	}
	return json.Marshal(members)
}

// next returns the document after a change that does not conflict, and the metadata files that leave its log.
// file is where d is stored.
func (d document) next(c Change, file string, now time.Time) (_ document, dropped []logEntry, err error) {
	log := append(slices.Clone(d.MetadataLog), logEntry{TimestampMs: d.UpdatedMs, File: file})
	// Java refuses a table whose times go back by over a minute, as they would with another node's clock.
	d.UpdatedMs = max(now.UnixMilli(), d.UpdatedMs+1)
	d.Properties = copyOf(d.Properties)
	maps.Copy(d.Properties, c.Properties)
	if c.Schema != nil {
		err = d.setSchema(c.Schema)
	}
	if c.Snapshot != nil {
		err = errors.Join(err, d.setHead(*c.Snapshot))
	}
	if len(c.Expire) > 0 {
		err = errors.Join(err, d.expire(c.Expire))
	}
	keep, invalid := strconv.Atoi(d.Properties["write.metadata.previous-versions-max"])
	if invalid != nil {
		keep = defaultPreviousVersions
	}
	first := max(len(log)-max(keep, 1), 0)
	d.MetadataLog = log[first:]
	return d, log[:first], err
}

func (d *document) setSchema(s *iceberg.Schema) error {
	s, isNew := d.numbered(s)
	d.CurrentSchemaID = s.ID
	d.LastColumnID = max(d.LastColumnID, s.HighestFieldID())
	if !isNew {
		return nil
	}
	raw, err := json.Marshal(s)
	d.Schemas = append(slices.Clip(d.Schemas), s)
	d.RawSchemas = append(slices.Clip(d.RawSchemas), raw)
	return err
}

func (d *document) setHead(s Snapshot) error {
	if d.Snapshot(s.ID) != nil {
		return fmt.Errorf("the table has a snapshot %d already", s.ID)
	}
	raw, err := json.Marshal(s)
	d.Snapshots = append(slices.Clip(d.Snapshots), s)
	d.RawSnapshots = append(slices.Clip(d.RawSnapshots), raw)
	d.LastSequenceNumber = s.SequenceNumber

	rawMain := copyOf(d.RawRefs[MainBranch])
	rawMain["snapshot-id"], rawMain["type"] = strconv.AppendInt(nil, s.ID, 10), json.RawMessage(`"branch"`)
	d.Refs, d.RawRefs = copyOf(d.Refs), copyOf(d.RawRefs)
	d.Refs[MainBranch], d.RawRefs[MainBranch] = d.mainAt(s.ID), rawMain

	since := s.TimestampMs
	if n := len(d.SnapshotLog); n > 0 {
		since = max(since, d.SnapshotLog[n-1].TimestampMs)
	}
	d.SnapshotLog = append(slices.Clip(d.SnapshotLog), logEntry{TimestampMs: since, SnapshotID: &s.ID})
	d.UpdatedMs = max(d.UpdatedMs, since)
	return err
}

func (d *document) expire(ids []int64) error {
	expired := map[int64]bool{}
	for _, id := range ids {
		expired[id] = true
	}
	for name, ref := range d.Refs {
		if expired[ref.SnapshotID] {
			return fmt.Errorf("expire snapshot %d: %.100q refers to it", ref.SnapshotID, name)
		}
	}
	all, raw := d.Snapshots, d.RawSnapshots
	d.Snapshots, d.RawSnapshots = nil, nil
	for i, s := range all {
		if !expired[s.ID] {
			d.Snapshots = append(d.Snapshots, s)
			d.RawSnapshots = append(d.RawSnapshots, raw[i])
		}
	}
	// With a gap in the log, a query for a time in the gap would silently get an older state.
	for i, entry := range slices.Backward(d.SnapshotLog) {
		if entry.SnapshotID == nil || expired[*entry.SnapshotID] {
			d.SnapshotLog = d.SnapshotLog[i+1:]
			break
		}
	}
	ofExpired := func(statistics object) bool {
		id, _ := strconv.ParseInt(string(statistics["snapshot-id"]), 10, 64)
		return expired[id]
	}
	d.Statistics = slices.DeleteFunc(slices.Clone(d.Statistics), ofExpired)
	d.PartitionStatistics = slices.DeleteFunc(slices.Clone(d.PartitionStatistics), ofExpired)
	return nil
}

// copyOf is maps.Clone, but never returns nil.
func copyOf[V any](m map[string]V) map[string]V {
	copied := make(map[string]V, len(m))
	maps.Copy(copied, m)
	return copied
}

func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
