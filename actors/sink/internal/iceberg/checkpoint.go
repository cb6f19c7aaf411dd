package iceberg

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/internal/compression"
)

// maxCheckpointBytes bounds the property, which every reader of a table loads.
const maxCheckpointBytes = 4 << 20

// checkpointStore keeps the topic channel's checkpoint in a property of the tables, where each
// commit writes it together with its snapshot. So the highest of all tables covers all that readers
// can see, and names the commits that the other tables may yet lack. It is safe for concurrent use.
type checkpointStore struct {
	ctx    context.Context
	tables *tables
	writer writer // set by Store

	mu      sync.Mutex
	highest stored            // of all that were seen
	stamps  map[string]string // the id that each table was last seen with
	own     stored            // for the next commits
}

// stored is a checkpoint as a property has it.
type stored struct {
	table string
	stamp checkpoint.Stamp
	value string
	err   error // why it cannot be read
}

// Store implements checkpoint.Lake. The tables of the channel's topics are loaded by then.
func (s *checkpointStore) Store(name string) checkpoint.Store {
	if s.writer == "" {
		s.writer, s.stamps = writer(name), map[string]string{}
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
	found := stored{table: t.Name, value: t.Properties[s.writer.checkpointProperty()]}
	header, _ := checkpoint.Split([]byte(found.value))
	found.stamp, found.err = checkpoint.Parse(header)
	return found
}

func (s *checkpointStore) observe(t *catalog.Table) {
	found := s.read(t)
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := s.stamps[t.Name] != found.stamp.ID
	s.stamps[t.Name] = found.stamp.ID
	switch {
	case s.highest.err != nil, s.isReplacedBy(s.highest.stamp): // either stops the channel
	case found.err != nil, s.isReplacedBy(found.stamp), changed && outranks(found.stamp, s.highest.stamp):
		s.highest = found
	}
}

// isReplacedBy reports whether a stamp is that of a newer cluster than this. Under mu.
func (s *checkpointStore) isReplacedBy(other checkpoint.Stamp) bool {
	return !s.own.stamp.None() && other.Generation.Began.After(s.own.stamp.Generation.Began)
}

// outranks reports whether a table's stamp counts before another. Of two generations with one
// number the older has committed records, just before the newer could fence its table.
func outranks(a, b checkpoint.Stamp) bool {
	return !a.None() && cmp.Or(cmp.Compare(a.SeriesMs, b.SeriesMs), cmp.Compare(a.Seq, b.Seq), b.Generation.Began.Compare(a.Generation.Began)) >= 0
}

// witness returns a table that a newer cluster would have fenced, or "".
func (s *checkpointStore) witness() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.highest.table
}

// claim says that the stamp of a table came with a commit of this channel. An earlier run may have sent that,
// under another id, and would otherwise pass for a clone.
func (s *checkpointStore) claim(table string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	theirs, own := s.highest.stamp, s.own.stamp
	if s.highest.table == table && theirs.Generation.ID == own.Generation.ID && theirs.SeriesMs == own.SeriesMs && theirs.Seq == own.Seq {
		s.highest.stamp, s.highest.value = own, s.own.value
	}
}

// property is the value for the next commit.
func (s *checkpointStore) property() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.own.value
}

func (s *checkpointStore) String() string {
	return s.writer.checkpointProperty() + " (a property of each of the sink's tables)"
}

// Header implements checkpoint.Store. A commit has just loaded the tables that it changes.
func (s *checkpointStore) Header(context.Context) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	header, _ := checkpoint.Split([]byte(s.highest.value))
	return header, nil
}

// Body implements checkpoint.Store.
func (s *checkpointStore) Body(context.Context) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, body := checkpoint.Split([]byte(s.highest.value))
	return checkpoint.Read(compression.NewStdDeflateReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(body))))
}

// Replace implements checkpoint.Store. The checkpoint becomes durable with the commit that follows.
func (s *checkpointStore) Replace(_ context.Context, header string, body []byte) error {
	stamp, err := checkpoint.Parse(header)
	if err != nil {
		return err
	}
	value := string(checkpoint.Join(header, base64.StdEncoding.AppendEncode(nil, compression.Deflate.Append(nil, body))))
	if len(value) > maxCheckpointBytes {
		return fmt.Errorf("it would exceed %d MiB; divide the topics among several agents", maxCheckpointBytes>>20)
	}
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
		empty, _, err := snapshot.Build(s.ctx, t, s.writer.namer(t), snapshot.Edit{ID: snapshot.NewID(), Operation: "append"}, time.Now())
		if err == nil {
			_, err = s.tables.Commit(s.ctx, t, catalog.Change{Snapshot: empty, Properties: map[string]string{s.writer.checkpointProperty(): value}})
		}
		if err != nil {
			return errors.New(inTable(t.Name, err).Error()) // unwrapped, or a refusal would make the channel go on without a checkpoint
		}
	}
	return nil
}
