package topicreader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/internal/pipeline/topicpattern"
	"github.com/sluicehq/sluice/internal/task"
)

// Session is one owner's turn at a Reader. Any failed commit ends it, as its outcome may
// be unknown. Peek, Advance, Await, Gather, Full, More, Position, Poll and CommitPoll belong to
// one goroutine; the other methods are for all.
type Session struct {
	reader  *Reader
	ctx     context.Context
	end     context.CancelCauseFunc
	client  *kgo.Client  // for everything but reading the topic
	topicID kadm.TopicID // zero with a pattern
	moved   string       // the value of movedKey
	slots   atomic.Pointer[slots]
	fetcher
	progress progress
	watching sync.WaitGroup
	// tombstones is by slot. Only Open and then the watcher use it.
	tombstones map[int32]tombstoneCheck

	mu      sync.Mutex // one commit at a time
	journal *journal
	lake    *lake // nil before Attach
}

// Position is the next offset to deliver, by slot.
type Position map[int32]int64

// sinkPrefix begins the journal's keys that hold the sink's state.
const sinkPrefix = "sink/"

var (
	errNoMatch = errors.New("no topic that the agent may read matches the whole pattern")
	errNoTopic = errors.New("does not exist")
	errClosed  = errors.New("the channel is closed")
	errTimeout = fmt.Errorf("no answer within %s; check that a majority of its replicas is up", requestTimeout)
)

// Open takes the channel over. ctx bounds the call, and lifetime the Session.
func (r *Reader) Open(ctx, lifetime context.Context) (*Session, error) {
	if r.standsBack() {
		return nil, ErrFenced
	}
	s := &Session{reader: r, fetcher: fetcher{polls: newPolls(), carrier: recordfield.Carrier{TopicHeader: "topic"}}}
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
	topics, err := s.describe(ctx)
	if (errors.Is(err, errNoMatch) || errors.Is(err, errNoTopic)) && cfg.Latest {
		return cmp.Or(s.beginEmpty(ctx), err)
	} else if err != nil {
		return err
	}
	replicas := 0
	for _, t := range topics {
		for _, p := range t.Partitions { // a move can leave them with different counts
			replicas = max(replicas, len(p.Replicas))
		}
	}
	if s.journal, err = claimJournal(ctx, cfg, s.client, int16(replicas)); err != nil {
		return err
	}
	if err := s.checkForm(); err != nil {
		return err
	}
	s.topicID = topics[cfg.Topic].ID
	s.slots.Store(new(slots))
	moves, err := s.followCopies(ctx, topics)
	if err != nil || len(topics) == 0 {
		return cmp.Or(err, moves.waiting)
	}
	if _, err := s.track(ctx, topics); err != nil {
		return err
	}
	if err := s.beginTopics(ctx, topics, moves.changes); err != nil {
		return err
	}
	s.noteMoves(moves)
	s.moved = string(s.journal.values[movedKey])
	position, err := s.resume(ctx, s.slots.Load().sources, topics.Names())
	if err != nil {
		return err
	}
	s.progress.add(position)
	cfg.Log.Info("reading topic", "topic", cfg.Topic, "partitions", len(position), "epoch", s.journal.epoch)
	return s.start(ctx, topics)
}

// describe returns the topics to read, at least one.
func (s *Session) describe(ctx context.Context) (topics kadm.TopicDetails, err error) {
	name, admin := s.reader.cfg.Topic, kadm.NewClient(s.client)
	if s.reader.cfg.isPattern() {
		matches, _ := topicpattern.Compile(name) // validated
		topics, err = admin.ListTopics(ctx)
		maps.DeleteFunc(topics, func(name string, _ kadm.TopicDetail) bool { return !matches(name) })
	} else {
		topics, err = admin.ListTopicsWithInternal(ctx, name)
	}
	switch err = cmp.Or(err, topics.Error()); {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		err = fmt.Errorf("topic %s %w; declare it under topics, or run sluice topic create", name, errNoTopic)
	case err != nil:
		err = fmt.Errorf("describe topic %s: %w", name, err)
	case len(topics) == 0:
		err = fmt.Errorf("%w %s", errNoMatch, name)
	}
	return topics, err
}

// begunKey marks a journal whose channel has begun, perhaps without topics.
const begunKey = "begun"

// hasBegun reports whether the channel has a position. Topics that are new to it, also
// recreated ones, are then read from their start.
func (s *Session) hasBegun() bool {
	for key := range s.journal.values {
		if key == begunKey || strings.HasPrefix(key, "offset/") {
			return true
		}
	}
	return false
}

// beginEmpty notes that the channel has begun without topics.
func (s *Session) beginEmpty(ctx context.Context) error {
	brokers, err := kadm.NewClient(s.client).ListBrokers(ctx)
	if err == nil {
		s.journal, err = claimJournal(ctx, &s.reader.cfg, s.client, int16(min(3, len(brokers))))
	}
	if err != nil {
		return err
	}
	return s.beginTopics(ctx, nil, map[string][]byte{})
}

// beginTopics commits where to start in the topics that the channel has never read, so that
// whatever is deleted from here on shows as skipped. It commits changes with that.
func (s *Session) beginTopics(ctx context.Context, topics kadm.TopicDetails, changes map[string][]byte) error {
	cfg, admin := &s.reader.cfg, kadm.NewClient(s.client)
	var names []string
	for name, t := range topics {
		if first := (source{id: t.ID}).offsetKey(); s.journal.values[first] == nil {
			names, changes[first] = append(names, name), []byte("0")
		}
	}
	gap := s.journal.gapBefore > 0
	if gap {
		s.reader.noteStateGap(s.journal.gapBefore)
		changes[stampKey] = nil // so that the lake's checkpoint replaces this state
	}
	list := admin.ListStartOffsets
	if !s.hasBegun() {
		if cfg.Latest && !gap { // the missing entry may have said where to start
			list = admin.ListCommittedOffsets
		}
		if cfg.isPattern() || len(topics) == 0 {
			changes[begunKey] = []byte("1")
		}
	}
	if len(names) > 0 {
		listed, err := list(ctx, names...)
		if err = errors.Join(err, listed.Error()); err != nil {
			return fmt.Errorf("find where to start in topic %s: %w", cfg.Topic, err)
		}
		listed.Each(func(o kadm.ListedOffset) {
			changes[source{topicPartition{o.Topic, o.Partition}, topics[o.Topic].ID}.offsetKey()] = strconv.AppendInt(nil, o.Offset, 10)
		})
	}
	if len(changes) == 0 {
		return nil
	}
	return s.journal.commit(ctx, changes)
}

// resume returns where to read on in each source. A partition without a leader holds up only itself.
func (s *Session) resume(ctx context.Context, sources map[int32]source, topics []string) (Position, error) {
	listing, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	starts, _ := kadm.NewClient(s.client).ListStartOffsets(listing, topics...) // a wrong position fails its fetch, which leads back here
	s.mu.Lock()
	defer s.mu.Unlock()
	position := Position{}
	for slot, from := range sources {
		at, err := strconv.ParseInt(cmp.Or(string(s.journal.values[from.offsetKey()]), "0"), 10, 64)
		if err != nil {
			return nil, fmt.Errorf("read state topic %s: %w", s.reader.cfg.StateTopic, err)
		}
		if start, ok := starts.Lookup(from.topic, from.partition); ok && start.Err == nil && start.Offset > at {
			s.reader.noteDeleted(from.topic, from.partition, at, start.Offset)
			at = start.Offset
		}
		position[slot] = at
	}
	s.noteUnread(sources, position, starts)
	return position, nil
}

// Origin names the sequence in which a Batch's Places count: it is the same on every node,
// and differs for another channel, a recreated topic, or a new copy with other offsets.
func (s *Session) Origin() string {
	origin := fmt.Sprintf("topic/%x/%s", s.topicID[:], s.reader.cfg.StateTopic)
	if s.moved != "" {
		origin += "@" + s.moved
	}
	return origin
}

// SameSlots reports whether two Origins differ at most by a new copy of a topic.
func SameSlots(a, b string) bool { return KeyOf(a) == KeyOf(b) }

// Context ends with the Session; its cause says why.
func (s *Session) Context() context.Context { return s.ctx }

// State returns the sink's state as last committed.
func (s *Session) State() map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return sinkState(s.journal.values)
}

// StateOf returns a part of State, whose values must not be changed.
func (s *Session) StateOf(wanted func(name string) bool) map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := map[string][]byte{}
	for key, value := range s.journal.values {
		if name, ok := strings.CutPrefix(key, sinkPrefix); ok && wanted(name) {
			state[name] = value
		}
	}
	return state
}

func sinkState(values map[string][]byte) map[string][]byte {
	state := map[string][]byte{}
	for key, value := range values {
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
	write := s.writeInTime
	if s.lake != nil && c.Position != nil {
		write = s.commitWithLake
	}
	changes := s.changes(c.Position, c.State)
	if before, after := s.journal.sizes(changes); after > max(before, stateMax) {
		return fmt.Errorf("the sink's state would exceed %d MiB; divide its topics or files among several agents", stateMax>>20)
	}
	if err := write(changes); err != nil {
		return err
	}
	lag := s.progress.commit(c.Position)
	s.reader.update(func(s *Stats) { s.Lag, s.Delivered, s.Dead = lag, s.Delivered+int64(c.Delivered), s.Dead+int64(c.Dead) })
	return nil
}

// writeInTime is write within requestTimeout.
func (s *Session) writeInTime(changes map[string][]byte) error {
	if err := context.Cause(s.ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(s.ctx, requestTimeout, errTimeout)
	defer cancel()
	return s.write(ctx, changes)
}

// write commits to the journal, or ends the Session. Under mu.
func (s *Session) write(ctx context.Context, changes map[string][]byte) error {
	err := s.journal.commit(ctx, changes)
	if errors.Is(err, ErrFenced) {
		s.reader.standBack()
	}
	if err != nil {
		s.end(err)
	}
	return err
}

func (s *Session) changes(position Position, state map[string][]byte) map[string][]byte {
	changes := make(map[string][]byte, len(state)+len(position))
	for name, value := range state {
		changes[sinkPrefix+name] = value
	}
	for slot, offset := range position {
		key, value := s.offsetKey(slot), strconv.AppendInt(nil, offset, 10)
		if !slices.Equal(s.journal.values[key], value) {
			changes[key] = value
		}
	}
	s.noteLast(changes, position)
	if s.lake != nil && len(position) > 0 {
		s.noteBranches(changes, position)
		s.noteEpochs(changes, position)
		s.noteStarts(changes, position)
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
		s.mirror(ctx, s.progress.position((*offsets).done))
		cancel()
	}
	for _, client := range []*kgo.Client{s.consumer, s.client} {
		if client != nil {
			client.Close()
		}
	}
}
