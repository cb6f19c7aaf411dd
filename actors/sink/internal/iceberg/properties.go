package iceberg

import (
	"encoding/json"
	"fmt"
	"hash/crc32"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/upsert"
)

// Table properties that all sinks share. persistence/FORMAT.md describes these and those of a writer.
const (
	ownerProperty  = "sluice.topic" // the topic that has the name
	formatProperty = "sluice.format"
	// replacesProperty is the operator's word that the earlier table of this name, with that UUID, was dropped.
	replacesProperty = "sluice.replaces"
)

// format is how records become the rows of a table. It is decided once.
type format struct {
	Input    string `json:"input"`
	Debezium bool   `json:"debezium,omitempty"`
	Upsert   bool   `json:"upsert,omitempty"`
}

func (f format) String() string {
	text, _ := json.Marshal(f) // it always encodes
	return string(text)
}

// writer identifies a topic channel in a cluster and in all that is restored from it.
type writer string

func (w writer) checkpointProperty() string { return "sluice.checkpoint." + string(w) }

func (w writer) commitProperty() string { return "sluice.commit." + string(w) }

func (w writer) removedProperty() string { return "sluice.removed." + string(w) }

// namer also tells tables apart: a new one gets the location of one that was renamed, whose files are no orphans.
func (w writer) namer(t *catalog.Table) datafile.Namer {
	return datafile.Namer{Location: t.Location, Prefix: fmt.Sprintf("sluice-%s-%08x-", w, crc32.ChecksumIEEE([]byte(t.UUID)))}
}

// lastCommit is a writer's latest snapshot with records. Unlike the snapshot, it does not expire.
type lastCommit struct {
	id, sequenceNumber int64
	generationMs       int64 // when the generation of its cluster began; 0 for the first
}

func (c lastCommit) String() string {
	return fmt.Sprintf("%d %d %d", c.id, c.sequenceNumber, c.generationMs)
}

// lastCommit is zero if there is none.
func (w writer) lastCommit(t *catalog.Table) (c lastCommit) {
	_, _ = fmt.Sscan(t.Properties[w.commitProperty()], &c.id, &c.sequenceNumber, &c.generationMs)
	return c
}

// rolledBack reports whether the head of t is known to lack the commit.
func (c lastCommit) rolledBack(t *catalog.Table) bool {
	if c.id == 0 || t.Descends(c.id) {
		return false
	}
	for s := range t.Ancestors(t.Head()) {
		if s.SequenceNumber < c.sequenceNumber || s.ParentID == nil && t.Snapshot(c.id) != nil {
			return true
		}
	}
	return t.Head() == nil
}

func (w writer) removed(t *catalog.Table) (upsert.Removed, error) {
	removed, err := upsert.ParseRemoved(t.Properties[w.removedProperty()])
	if err != nil {
		return removed, fmt.Errorf("read the property %s: %w", w.removedProperty(), err)
	}
	return removed, nil
}
