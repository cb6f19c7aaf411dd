package topicreader

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/internal/period"
)

// ErrFenced says that another node owns the channel now.
var ErrFenced = errors.New("another node has taken over the channel; run this agent on one node at a time")

const (
	// entryMax bounds one record. A commit above splitAbove takes several.
	entryMax   = 16 << 20
	splitAbove = entryMax - 1<<20
	// stateMax bounds the keys and values of a state, so that they fit into a checkpoint as JSON strings.
	stateMax = checkpoint.MaxBytes / 2
	// snapshotAfter is how many bytes of entries the next owner may have to replay, unless
	// the state itself is larger.
	snapshotAfter = 1 << 20
	// requestTimeout bounds one commit, and the opening of a Session. It outlasts a
	// leader election.
	requestTimeout = 30 * time.Second
	trimTimeout    = 5 * time.Second
)

// journal is a fenced key-value store in a topic with one partition. The log's order
// decides who owns it, so no clock or lease is involved. One goroutine at a time
// uses it, and none after an error.
type journal struct {
	journalState
	cfg    *Config
	client *kgo.Client
}

// producerOptions are what a journal's client needs.
func producerOptions() []kgo.Opt {
	return []kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(entryMax),
		kgo.UnknownTopicRetries(-1), // a new topic takes a moment to reach every broker
	}
}

// claimJournal fences all earlier owners and loads what they committed.
func claimJournal(ctx context.Context, cfg *Config, client *kgo.Client, replicas int16) (*journal, error) {
	j := &journal{cfg: cfg, client: client, journalState: journalState{values: map[string][]byte{}}}
	if err := j.create(ctx, replicas); err != nil {
		return nil, fmt.Errorf("create state topic %s: %w", cfg.StateTopic, err)
	}
	if _, err := j.append(ctx, entry{Claim: true}); err != nil {
		return nil, err
	}
	return j, nil
}

func (j *journal) create(ctx context.Context, replicas int16) error {
	_, err := kadm.NewClient(j.client).CreateTopic(ctx, 1, replicas, map[string]*string{
		"retention.ms": new("-1"), "retention.bytes": new("-1"), "cleanup.policy": new("delete"),
		"max.message.bytes": new(strconv.Itoa(entryMax)), "flush": new("always"),
	}, j.cfg.StateTopic)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}

// commit applies changes atomically; a nil value deletes its key.
func (j *journal) commit(ctx context.Context, changes map[string][]byte) error {
	e := entry{Epoch: j.epoch, Seq: j.seq + 1, Set: changes}
	if j.seq == 0 {
		e.Previous = j.counted
	}
	if j.gapBefore > 0 || j.tailBytes > max(period.Bytes(snapshotAfter), 2*j.fullBytes) {
		e.Snapshot, e.Set = true, maps.Clone(j.values)
		merge(e.Set, changes)
	}
	var first int64
	for i, part := range e.split(splitAbove) {
		offset, err := j.append(ctx, part)
		switch {
		case err != nil:
			return err
		case j.epoch != e.Epoch:
			return ErrFenced
		case i == 0:
			first = offset
		}
	}
	if e.Snapshot {
		j.trim(ctx, first)
	}
	return nil
}

// append writes e, and applies everything up to and including it.
func (j *journal) append(ctx context.Context, e entry) (offset int64, err error) {
	e.Version = entryVersion
	if e.More {
		e.Version = splitVersion
	}
	value, err := json.Marshal(e)
	if err != nil {
		return 0, err
	}
	r := &kgo.Record{Topic: j.cfg.StateTopic, Value: value}
	done := make(chan error, 1)
	j.client.Produce(ctx, r, func(_ *kgo.Record, err error) { done <- err })
	select {
	case err = <-done:
	case <-ctx.Done(): // an idempotent producer does not give up a request in flight
		err = context.Cause(ctx)
	}
	switch {
	case err != nil:
		return 0, fmt.Errorf("write to state topic %s: %w", j.cfg.StateTopic, err)
	case r.Offset < j.next:
		err = errors.New("it was truncated or recreated")
	case r.Offset == j.next:
		err = j.apply(r.Offset, value)
	default:
		err = j.replay(ctx, r.Offset)
	}
	if err != nil {
		return 0, fmt.Errorf("read state topic %s: %w", j.cfg.StateTopic, err)
	}
	return r.Offset, nil
}

// replay applies the entries up to and including offset last.
func (j *journal) replay(ctx context.Context, last int64) error {
	from := kgo.NewOffset().AtStart()
	if j.next > 0 {
		from = kgo.NewOffset().At(j.next)
	}
	client, err := kgo.NewClient(append(slices.Clone(j.cfg.Options), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{j.cfg.StateTopic: {0: from}}))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for j.next <= last {
		fetches := client.PollFetches(ctx)
		if err := cmp.Or(context.Cause(ctx), fetches.Err()); err != nil {
			return err
		}
		for _, r := range fetches.Records() {
			if j.next > last {
				break
			}
			if r.Offset > last {
				return errors.New("another node has trimmed it meanwhile")
			}
			if j.next == 0 && r.Offset > 0 && isClaim(r.Value) && untrimmed(fetches) {
				j.next = r.Offset // it was empty when a restore or a failover skipped offsets
			}
			if err := j.apply(r.Offset, r.Value); err != nil {
				return err
			}
		}
	}
	return nil
}

func untrimmed(fetches kgo.Fetches) (yes bool) {
	fetches.EachPartition(func(p kgo.FetchTopicPartition) { yes = p.LogStartOffset == 0 })
	return yes
}

// trim deletes what the snapshot at offset replaces.
func (j *journal) trim(ctx context.Context, offset int64) {
	ctx, cancel := context.WithTimeout(ctx, trimTimeout)
	defer cancel()
	before := kadm.Offsets{}
	before.AddOffset(j.cfg.StateTopic, 0, offset, -1)
	answers, err := kadm.NewClient(j.client).DeleteRecords(ctx, before)
	if err == nil {
		err = answers.Error()
	}
	if err != nil {
		j.cfg.Log.Warn("cannot trim the state topic; the next snapshot retries", "topic", j.cfg.StateTopic, "err", err)
	}
}

// entry is the JSON value of a record in the state topic. It is stored state:
// persistence/FORMAT.md describes it.
type entry struct {
	Version int `json:"v"`
	// Claim makes its writer the owner. The record's offset is the new epoch.
	Claim bool `json:"claim,omitempty"`
	// Any other entry counts only if it has the current epoch and the next sequence number.
	Epoch int64 `json:"epoch,omitempty"`
	Seq   int64 `json:"seq,omitempty"`
	// Previous, in the first commit of an epoch, is the offset of the last entry that counted before it.
	Previous int64 `json:"previous,omitempty"`
	// Snapshot says that Set is the whole state. Otherwise a null value deletes its key.
	Snapshot bool              `json:"snapshot,omitempty"`
	Set      map[string][]byte `json:"set,omitempty"`
	// More says that Set goes on in the next entry. They count together, with the last one.
	More bool `json:"more,omitempty"`
}

const (
	entryVersion = 1
	// splitVersion is that of an entry with More, so that a reader of entryVersion alone refuses it and applies no part.
	splitVersion = 2
)

// split divides e into entries of at most about limit bytes, if it is larger.
func (e entry) split(limit int) (parts []entry) {
	whole, size := e.Set, 0
	e.Set = map[string][]byte{}
	for key, value := range whole {
		encoded := len(key) + len(value)*4/3 + len(`"":"====",`)
		if size > 0 && size+encoded > limit {
			parts = append(parts, e)
			parts[len(parts)-1].More = true
			e.Seq, e.Set, size = e.Seq+1, map[string][]byte{}, 0
		}
		e.Set[key] = value
		size += encoded
	}
	return append(parts, e)
}

// journalState is the result of applying the entries of a state topic in order. Whether
// an entry counts depends only on those before it, so all nodes agree.
type journalState struct {
	values     map[string][]byte
	epoch, seq int64
	next       int64 // offset after the last entry applied; 0 before the first
	tailBytes  int   // of the entries after the last snapshot
	fullBytes  int   // of the last snapshot
	delivered  bool  // a position has moved together with a sink's state
	counted    int64 // offset of the last entry that counted, other than a claim
	// gapBefore is an offset before which an entry is missing, unless a snapshot has counted since; or 0.
	gapBefore int64

	parts      map[string][]byte // of the entries with More since the last one without
	partBytes  int
	incomplete bool // the topic begins with those
}

func (s *journalState) apply(offset int64, value []byte) error {
	var e entry
	if err := json.Unmarshal(value, &e); err != nil || e.Version < 1 {
		return fmt.Errorf("offset %d was not written by sluice; nothing else may produce to this topic", offset)
	}
	if e.Version > splitVersion {
		return fmt.Errorf("offset %d has format %d, from a newer sluice; upgrade this node", offset, e.Version)
	}
	if s.next == 0 && offset > 0 {
		// The topic is only ever trimmed to a snapshot that counted.
		if !e.Snapshot {
			return errors.New("its first records were deleted, so the committed positions are unknown")
		}
		s.epoch, s.seq = e.Epoch, e.Seq-1
		s.incomplete = true
	}
	s.next, s.tailBytes = offset+1, s.tailBytes+len(value)
	if e.Claim {
		if s.incomplete {
			return errors.New("it begins with only a part of a snapshot, so the committed positions are unknown")
		}
		s.epoch, s.seq = offset, 0
		s.parts, s.partBytes = nil, 0
		return nil
	}
	if s.followsGap(e) {
		s.gapBefore = cmp.Or(s.gapBefore, offset)
	}
	if e.Epoch != s.epoch || e.Seq != s.seq+1 {
		return nil // from a fenced owner, or after a gap
	}
	s.seq++
	s.counted = offset
	if s.parts == nil {
		s.parts = map[string][]byte{}
	}
	maps.Copy(s.parts, e.Set)
	s.partBytes += len(value)
	if e.More {
		return nil
	}
	s.delivered = s.delivered || s.delivers(s.parts)
	if e.Snapshot {
		clear(s.values)
		s.gapBefore = 0
		s.tailBytes, s.fullBytes = 0, s.partBytes
	}
	merge(s.values, s.parts)
	s.parts, s.partBytes, s.incomplete = nil, 0, false
	return nil
}

// followsGap reports whether the writer of e had seen an entry that the topic now lacks.
func (s *journalState) followsGap(e entry) bool {
	return e.Epoch > s.epoch || e.Epoch == s.epoch && (e.Seq > s.seq+1 || e.Previous > s.counted)
}

// delivers tells a lake's commit from one that only says where to start, or passes over a gap.
func (s *journalState) delivers(changes map[string][]byte) bool {
	moves, ofSink := false, s.incomplete // what preceded the snapshot is unknown
	for key := range changes {
		moves = moves || strings.HasPrefix(key, "offset/") && offsetIn(changes, key) > offsetIn(s.values, key)
		ofSink = ofSink || key == stampKey || strings.HasPrefix(key, sinkPrefix)
	}
	return moves && ofSink
}

// sizes returns the bytes of all keys and values, before and after changes.
func (s *journalState) sizes(changes map[string][]byte) (before, after int) {
	for key, value := range s.values {
		before += len(key) + len(value)
		if _, changed := changes[key]; !changed {
			after += len(key) + len(value)
		}
	}
	for key, value := range changes {
		if value != nil {
			after += len(key) + len(value)
		}
	}
	return before, after
}

func merge(values, changes map[string][]byte) {
	for key, value := range changes {
		if value == nil {
			delete(values, key)
		} else {
			values[key] = value
		}
	}
}

func isClaim(value []byte) bool {
	var e entry
	return json.Unmarshal(value, &e) == nil && e.Claim
}
