package iceberg

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/upsert"
	"github.com/sluicehq/sluice/internal/encoding/compression"
)

// checkpointStore keeps the topic channel's checkpoint in a property of the tables, where each
// commit writes it together with its snapshot. So the highest of all tables covers all that readers
// can see, and names the commits that the other tables may yet lack. It is safe for concurrent use.
type checkpointStore struct {
	ctx    context.Context
	tables *tables
	writer writer // set by Store

	mu   sync.Mutex
	seen map[string]stored // the latest of each table
	own  stored            // for the next commits
	// settledMs is when the newest generation began that has committed records. It has continued from the
	// tables of its topics, so an older checkpoint in any other table is of no use.
	settledMs int64
}

// stored is a checkpoint as a property has it.
type stored struct {
	id    string // of the stamp in the table, which claim may have replaced
	stamp checkpoint.Stamp
	value string
	err   error // why it cannot be read
}

func (s stored) generationMs() int64 { return max(0, s.stamp.Generation.Began.UnixMilli()) }

// compareNumbers orders stamps without their generations.
func compareNumbers(a, b stored) int {
	return cmp.Or(cmp.Compare(a.stamp.SeriesMs, b.stamp.SeriesMs), cmp.Compare(a.stamp.Seq, b.stamp.Seq))
}

// Store implements checkpoint.Lake. The tables of the channel's topics are loaded by then.
func (s *checkpointStore) Store(name string) checkpoint.Store {
	if s.writer == "" {
		s.writer, s.seen = writer(name), map[string]stored{}
		for _, t := range s.tables.all() {
			s.observe(t)
		}
		s.tables.seen = s.observe
	}
	return s
}

// Adopt implements checkpoint.Lake. The sink's own commits are in the tables by now, or never count.
func (s *checkpointStore) Adopt(_, newer map[string][]byte) (map[string][]byte, error) {
	return newer, nil
}

func (s *checkpointStore) read(t *catalog.Table) stored {
	found := stored{value: t.Properties[s.writer.checkpointProperty()]}
	header, _ := checkpoint.Split([]byte(found.value))
	found.stamp, found.err = checkpoint.Parse(header)
	found.id = found.stamp.ID
	return found
}

// observe ignores an answer that another has overtaken.
func (s *checkpointStore) observe(t *catalog.Table) {
	found := s.read(t)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.settledMs = max(s.settledMs, s.writer.lastCommit(t).generationMs)
	before := s.seen[t.Name]
	if found.err != nil || found.id != before.id && found.id != "" && cmp.Or(cmp.Compare(found.generationMs(), before.generationMs()), compareNumbers(found, before)) >= 0 {
		s.seen[t.Name] = found
	}
}

// highest returns the checkpoint that counts, and its table. Under mu.
func (s *checkpointStore) highest() (best stored, table string) {
	for name, found := range s.seen {
		if found.err != nil || !s.own.stamp.None() && found.generationMs() > s.own.generationMs() {
			return found, name // either stops the channel
		}
		// Of two generations with one number the older has committed records, just before the newer could fence its table.
		order := cmp.Or(compareNumbers(found, best), cmp.Compare(best.generationMs(), found.generationMs()))
		if found.generationMs() >= s.settledMs && (order > 0 || order == 0 && found.stamp.ID != s.own.stamp.ID) {
			best, table = found, name
		}
	}
	return best, table
}

func (s *checkpointStore) current() (_ stored, table string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.highest()
}

// claim says that the stamp of a table came with a commit of this channel. An earlier run may have sent that,
// under another id, and would otherwise pass for a clone.
func (s *checkpointStore) claim(table string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if found := s.seen[table]; found.stamp.Generation.ID == s.own.stamp.Generation.ID && compareNumbers(found, s.own) == 0 {
		s.seen[table] = stored{id: found.id, stamp: s.own.stamp, value: s.own.value}
	}
}

// next is the checkpoint for the next commit.
func (s *checkpointStore) next() stored {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.own
}

func (s *checkpointStore) String() string {
	return s.writer.checkpointProperty() + " (a property of each of the sink's tables)"
}

// Header implements checkpoint.Store. A commit has just loaded the tables that it changes.
func (s *checkpointStore) Header(context.Context) (string, error) {
	found, _ := s.current()
	header, _ := checkpoint.Split([]byte(found.value))
	return header, nil
}

// Body implements checkpoint.Store.
func (s *checkpointStore) Body(context.Context) ([]byte, error) {
	found, _ := s.current()
	_, body := checkpoint.Split([]byte(found.value))
	return checkpoint.Read(compression.NewStdDeflateReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(body))))
}

// Replace implements checkpoint.Store. The checkpoint becomes durable with the commit that follows.
func (s *checkpointStore) Replace(_ context.Context, header string, body []byte) error {
	stamp, err := checkpoint.Parse(header)
	if err != nil {
		return err
	}
	value := string(checkpoint.Join(header, base64.StdEncoding.AppendEncode(nil, compression.Deflate.Append(nil, body))))
	s.mu.Lock()
	sameGeneration := s.own.stamp.Generation.ID == stamp.Generation.ID && !s.own.stamp.None()
	s.own = stored{stamp: stamp, value: value}
	s.mu.Unlock()
	if sameGeneration {
		return nil
	}
	return s.fence(stamp, value)
}

// fence gives the checkpoint to each table that this generation has not written to. An empty
// snapshot comes with it, which makes a request of the older cluster fail that is still on its way.
func (s *checkpointStore) fence(stamp checkpoint.Stamp, value string) error {
	tables := s.tables.all()
	for _, t := range tables {
		if found := s.read(t).stamp; found.Generation.Began.After(stamp.Generation.Began) {
			return fmt.Errorf("table %s is written by the newer %s; use that cluster", t.Name, found.Generation)
		}
	}
	for _, t := range tables {
		if found := s.read(t).stamp; !found.None() && found.Generation.ID == stamp.Generation.ID {
			continue
		}
		empty, err := snapshot.Build(s.ctx, t, s.writer.namer(t), snapshot.Edit{ID: snapshot.NewID(), Operation: "append"}, time.Now())
		if err == nil {
			_, err = s.tables.Commit(s.ctx, t, catalog.Change{Snapshot: empty, Properties: map[string]string{s.writer.checkpointProperty(): value}})
		}
		if err != nil {
			return errors.New(inTable(t.Name, err).Error()) // unwrapped, or a refusal would make the channel go on without a checkpoint
		}
	}
	return nil
}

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
