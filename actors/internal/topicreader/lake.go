package topicreader

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/internal/backoff"
)

// stampKey is the journal's key of the latest checkpoint.Stamp.
const stampKey = "checkpoint"

// headerTries keeps one lost request from costing the files of a commit.
const headerTries = 3

var headerRetry = backoff.Policy{Min: 200 * time.Millisecond, Max: time.Second}

// lake is a Session's view of the checkpoint in its sink's destination. It is under Session.mu.
type lake struct {
	store      checkpoint.Store
	stateTopic string // its id
	// The journal's sequence number and the generation's id at the last checkpoint.
	savedSeq        int64
	savedGeneration string
	warned          bool
}

// comparison is how the journal stands to the lake.
type comparison struct {
	writer    checkpoint.Writer
	own, lake checkpoint.Stamp
	step      checkpoint.Step
	denied    bool // the sink may not read the checkpoint
	forks     bool // own is in a new series, which the journal does not have yet
}

// Attach compares the journal with the checkpoint in l. If the journal has taken over the
// checkpoint's state, the Session is outdated and must be replaced.
func (s *Session) Attach(ctx context.Context, l checkpoint.Lake) (outdated bool, err error) {
	cfg := &s.reader.cfg
	listing, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	topics, err := kadm.NewClient(s.client).ListTopics(listing, cfg.StateTopic)
	if err = cmp.Or(err, topics.Error()); err != nil {
		return false, fmt.Errorf("describe state topic %s: %w", cfg.StateTopic, err)
	}
	// Unrelated clusters may write to one directory, with the same names.
	name := sha256.Sum256([]byte(cfg.lineage()[0].ID + "/" + cfg.StateTopic))

	s.mu.Lock()
	defer s.mu.Unlock()
	s.lake = &lake{store: l.Store(hex.EncodeToString(name[:8])), stateTopic: topics[cfg.StateTopic].ID.String()}
	switch c, err := s.compare(ctx); {
	case err != nil:
		return false, err
	case c.step == checkpoint.Adopt:
		return true, s.adopt(ctx, l, c)
	case c.denied:
		return false, nil
	default:
		return false, s.save(ctx, c, map[string][]byte{})
	}
}

// compare fails if the lake belongs to a later generation.
func (s *Session) compare(ctx context.Context) (c comparison, err error) {
	var header string
	for try := range headerTries {
		header, err = s.lake.store.Header(ctx)
		c.denied = errors.Is(err, fs.ErrPermission)
		if err == nil || c.denied || try == headerTries-1 || headerRetry.Wait(ctx, try) != nil {
			break
		}
	}
	if err == nil || c.denied {
		c.lake, err = checkpoint.Parse(header)
	}
	if err == nil {
		c.own, err = checkpoint.Parse(string(s.journal.values[stampKey]))
	}
	if err != nil {
		return c, fmt.Errorf("read the lake's checkpoint %s: %w", s.lake.store, err)
	}
	c.writer = checkpoint.Writer{Generation: s.reader.cfg.lineage().Current(), StateTopic: s.lake.stateTopic}
	if stored := s.reader.stored.Load(); stored != nil && c.writer.HasClone(c.own, c.lake, *stored) {
		c.own, c.forks = c.own.Fork(c.lake, time.Now()), true
	}
	if c.step = c.writer.Decide(c.own, c.lake); c.step == checkpoint.Refuse {
		return c, fmt.Errorf("the lake is written by %s, so this cluster, at the older %s, writes nothing; use the newer cluster, or if that is lost for good, remove the checkpoint %s",
			c.lake.Generation, c.writer.Generation, s.lake.store)
	}
	return c, nil
}

// confirm is compare for a running sink. It ends the Session unless the lake is still its own.
func (s *Session) confirm(ctx context.Context) (comparison, error) {
	c, err := s.compare(ctx)
	if c.step == checkpoint.Continue {
		return c, err
	}
	return c, s.yield(cmp.Or(err, checkpoint.ErrConflict))
}

// yield ends the Session. The other writer may be the channel's next owner, which a write to the
// journal reveals, and which this node must not fence in turn.
func (s *Session) yield(cause error) error {
	err := cmp.Or(s.writeInTime(nil), cause)
	s.end(err)
	return err
}

// save commits changes to the journal, and then the whole state to the lake.
func (s *Session) save(ctx context.Context, c comparison, changes map[string][]byte) error {
	if c.forks {
		s.reader.cfg.Log.Error("a clone of this cluster has written to the lake, which gets the records of both; stop the clone", "checkpoint", s.lake.store.String())
	}
	stamp := c.writer.Next(c.own, c.lake, rand.Text(), time.Now())
	header := stamp.Header()
	changes[stampKey] = []byte(header)
	if err := s.writeInTime(changes); err != nil {
		return err
	}
	switch err := s.lake.store.Replace(ctx, header, encodeValues(s.journal.values)); {
	case err == nil:
		s.reader.stored.Store(&stamp)
	case c.denied, errors.Is(err, fs.ErrPermission):
		if !s.lake.warned {
			s.reader.cfg.Log.Warn("the sink may not read and write the lake's checkpoint, so records can repeat after a restore or a failover", "checkpoint", s.lake.store.String())
		}
		s.lake.warned = true
	case errors.Is(err, checkpoint.ErrConflict):
		return s.yield(err)
	default:
		return fmt.Errorf("write the lake's checkpoint %s: %w", s.lake.store, err)
	}
	s.lake.savedSeq, s.lake.savedGeneration = s.journal.seq, c.writer.Generation.ID
	return nil
}

// commitWithLake ends the Session after any failure: the files must then not be published.
func (s *Session) commitWithLake(changes map[string][]byte) error {
	c, err := s.confirm(s.ctx)
	if err == nil {
		err = s.save(s.ctx, c, changes)
	}
	if err != nil {
		s.end(err)
	}
	return err
}

// Check is for checkpoint.Channel.
func (s *Session) Check() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.confirm(s.ctx)
	return err
}

// Flush is for checkpoint.Channel.
func (s *Session) Flush(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	generation := s.reader.cfg.lineage().Current().ID
	if s.ctx.Err() != nil || s.lake.savedSeq == s.journal.seq && s.lake.savedGeneration == generation {
		return nil
	}
	c, err := s.confirm(ctx)
	if err != nil {
		return err
	}
	if c.denied { // perhaps only for now, and a new stamp could outrank the lake's
		s.lake.savedSeq, s.lake.savedGeneration = s.journal.seq, generation
		return nil
	}
	return s.save(ctx, c, map[string][]byte{})
}

// body is that of a checkpoint. The values are text, which compresses better than base64.
type body struct {
	AtMs   int64             `json:"at"`
	Values map[string]string `json:"values"`
}

func encodeValues(values map[string][]byte) []byte {
	b := body{time.Now().UnixMilli(), make(map[string]string, len(values))}
	for key, value := range values {
		b.Values[key] = string(value)
	}
	delete(b.Values, stampKey)
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // so that JSON text at most doubles: see stateMax
	_ = encoder.Encode(b)        // it always encodes
	return text.Bytes()
}
