package topicreader

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/task"
)

// Session is one owner's turn at a Reader. Any failed commit ends it, as its outcome may
// be unknown. Peek, Advance, Await and Position belong to one goroutine; the other
// methods are for all.
type Session struct {
	reader  *Reader
	ctx     context.Context
	end     context.CancelCauseFunc
	client  *kgo.Client // for everything but reading the topic
	topicID kadm.TopicID
	fetcher
	progress progress
	watching sync.WaitGroup

	mu      sync.Mutex // one commit at a time
	journal *journal
}

// Position is the next offset to deliver, by partition.
type Position map[int32]int64

// sinkPrefix begins the journal's keys that hold the sink's state.
const sinkPrefix = "sink/"

// offsetKey names the topic by its ID, so that a recreated topic counts as one never read.
func (s *Session) offsetKey(partition int32) string {
	return positionKey(s.topicID, partition)
}

func positionKey(topic [16]byte, partition int32) string {
	return fmt.Sprintf("offset/%x/%d", topic[:], partition)
}

var (
	errClosed  = errors.New("the channel is closed")
	errTimeout = fmt.Errorf("no answer within %s; check that a majority of its replicas is up", requestTimeout)
)

// Open takes the channel over. ctx bounds the call, and lifetime the Session.
func (r *Reader) Open(ctx, lifetime context.Context) (*Session, error) {
	if r.standsBack() {
		return nil, ErrFenced
	}
	s := &Session{reader: r}
	s.ctx, s.end = context.WithCancelCause(lifetime)
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	err := s.open(ctx)
	r.report(err)
	if err != nil {
		s.Close()
		return nil, err
	}
	s.watching.Go(task.Guard(task.Logged(r.cfg.Log, "topic watcher", s.end), s.watch))
	return s, nil
}

func (s *Session) open(ctx context.Context) (err error) {
	cfg := &s.reader.cfg
	if s.client, err = kgo.NewClient(slices.Concat(cfg.Options, producerOptions())...); err != nil {
		return err
	}
	topic, err := s.describe(ctx)
	if err != nil {
		return err
	}
	s.topicID = topic.ID
	if s.journal, err = claimJournal(ctx, cfg, s.client, int16(topic.Partitions.NumReplicas())); err != nil {
		return err
	}
	position, err := s.resume(ctx, topic)
	if err != nil {
		return err
	}
	s.progress.init(position)
	cfg.Log.Info("reading topic", "topic", cfg.Topic, "partitions", len(position), "epoch", s.journal.epoch)
	return s.start(s.reader, position)
}

// partitionsMax is how many partitions fit into a record's place: see place.
const partitionsMax = 1 << (63 - offsetBits)

func (s *Session) describe(ctx context.Context) (kadm.TopicDetail, error) {
	name := s.reader.cfg.Topic
	topics, err := kadm.NewClient(s.client).ListTopicsWithInternal(ctx, name)
	if err == nil {
		err = topics[name].Err
	}
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		err = fmt.Errorf("topic %s does not exist; declare it under topics, or run sluice topic create", name)
	case err != nil:
		err = fmt.Errorf("describe topic %s: %w", name, err)
	case len(topics[name].Partitions) > partitionsMax:
		err = fmt.Errorf("topic %s has more than %d partitions", name, partitionsMax)
	}
	return topics[name], err
}

// resume returns where to read on in each partition. A partition without a leader
// holds up only itself, except in a topic that the channel has never read.
func (s *Session) resume(ctx context.Context, topic kadm.TopicDetail) (Position, error) {
	cfg, admin := &s.reader.cfg, kadm.NewClient(s.client)
	if _, known := s.journal.values[s.offsetKey(0)]; !known {
		// Committed at once, so that whatever is deleted from here on shows as skipped.
		list := admin.ListStartOffsets
		if cfg.Latest {
			list = admin.ListCommittedOffsets
		}
		listed, err := list(ctx, cfg.Topic)
		if err = errors.Join(err, listed.Error()); err != nil {
			return nil, fmt.Errorf("find where to start in topic %s: %w", cfg.Topic, err)
		}
		first := Position{0: 0}
		listed.Each(func(o kadm.ListedOffset) { first[o.Partition] = o.Offset })
		if err := s.journal.commit(ctx, s.changes(first, nil)); err != nil {
			return nil, err
		}
	}
	listing, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	starts, _ := admin.ListStartOffsets(listing, cfg.Topic) // a wrong position fails its fetch, which leads back here
	position := Position{}
	for partition := range topic.Partitions {
		var at int64
		if stored, ok := s.journal.values[s.offsetKey(partition)]; ok {
			var err error
			if at, err = strconv.ParseInt(string(stored), 10, 64); err != nil {
				return nil, fmt.Errorf("read state topic %s: %w", cfg.StateTopic, err)
			}
		}
		if start, ok := starts.Lookup(cfg.Topic, partition); ok && start.Err == nil && start.Offset > at {
			s.reader.noteDeleted(partition, at, start.Offset)
			at = start.Offset
		}
		position[partition] = at
	}
	return position, nil
}

// Origin names the sequence in which a Batch's Places count: it is the same on every node,
// and differs for another channel or a recreated topic.
func (s *Session) Origin() string {
	return fmt.Sprintf("topic/%x/%s", s.topicID[:], s.reader.cfg.StateTopic)
}

// Context ends with the Session; its cause says why.
func (s *Session) Context() context.Context { return s.ctx }

// State returns the sink's state as last committed.
func (s *Session) State() map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := map[string][]byte{}
	for key, value := range s.journal.values {
		if name, ok := strings.CutPrefix(key, sinkPrefix); ok {
			state[name] = slices.Clone(value)
		}
	}
	return state
}

// Commit is what Session.Commit makes durable at once.
type Commit struct {
	Position        Position          // nil: unchanged
	State           map[string][]byte // changes; a nil value deletes
	Delivered, Dead int               // records, for Stats
}

// Commit returns when c is on a majority of the state topic's replicas.
func (s *Session) Commit(c Commit) error {
	for name := range c.State {
		if !utf8.ValidString(name) {
			return fmt.Errorf("the name %q in the sink's state is not UTF-8", name)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := context.Cause(s.ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(s.ctx, requestTimeout, errTimeout)
	defer cancel()
	if err := s.journal.commit(ctx, s.changes(c.Position, c.State)); err != nil {
		if errors.Is(err, ErrFenced) {
			s.reader.standBack()
		}
		s.end(err)
		return err
	}
	lag := s.progress.commit(c.Position)
	s.reader.update(func(s *Stats) { s.Lag, s.Delivered, s.Dead = lag, s.Delivered+int64(c.Delivered), s.Dead+int64(c.Dead) })
	return nil
}

func (s *Session) changes(position Position, state map[string][]byte) map[string][]byte {
	changes := make(map[string][]byte, len(state)+len(position))
	for name, value := range state {
		changes[sinkPrefix+name] = value
	}
	for partition, offset := range position {
		key, value := s.offsetKey(partition), strconv.AppendInt(nil, offset, 10)
		if !slices.Equal(s.journal.values[key], value) {
			changes[key] = value
		}
	}
	return changes
}

// Close ends the Session. What is not committed is read again by the next one.
func (s *Session) Close() {
	healthy := s.ctx.Err() == nil && s.consumer != nil
	s.end(errClosed)
	s.watching.Wait()
	if healthy {
		ctx, cancel := context.WithTimeout(context.Background(), lastMirrorTimeout)
		s.mirror(ctx)
		cancel()
	}
	for _, client := range []*kgo.Client{s.consumer, s.client} {
		if client != nil {
			client.Close()
		}
	}
}
