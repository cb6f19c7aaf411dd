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
