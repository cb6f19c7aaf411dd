package kafka

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/internal/faultpoint"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// fedTopic is a topic that a sink writes to.
type fedTopic struct {
	name   string
	topic  producer.Topic
	looked int // the delivery in which topic was looked up
	feeds  []*feed
	plan   plan
	begun  int64 // of a feeder: the last position of which an append was begun
	turned int   // the delivery in which turn was chosen
	turn   int32
}

// feed is one partition that a sink writes to.
type feed struct {
	of     *fedTopic
	id     partition.ID
	ref    producer.Target
	known  bool  // last is right
	last   int64 // of a feeder: the position of its last record in the partition
	packer record.Packer
	upto   int64 // position of the last record in packer
	listed bool  // in sent
	flying bool
	answer partition.Appended
	done   func(partition.Appended)

	prefetched producer.Target // the target whose position was prefetched; nil once feed has used it

	records int64 // of this delivery, with those that the partition had already

	batch      []byte // the one in flight with acks=all; the packer owns it
	failed     []byte // a copy of the last batch if it failed with acks=all; see confirm
	failedUpto int64  // position of its last record
}

// plan says how many partitions of a topic count for which positions of the
// channel. It is kept before the first append that goes by it.
type plan struct {
	ID   [16]byte // of the topic
	Runs []planRun
	// ShiftedBy is the producer id for which the shifts of Runs hold.
	ShiftedBy int64 `json:",omitempty"`
}

// planRun holds from position From on.
type planRun struct {
	From  int64
	Count int32
	Shift int32 `json:",omitempty"` // see kafkaHere.shift
}

// planRunsMax bounds a plan: what lies behind so many changes is settled.
const planRunsMax = 64

func (p *plan) run(at int64) planRun {
	for i := len(p.Runs) - 1; i > 0; i-- {
		if at >= p.Runs[i].From {
			return p.Runs[i]
		}
	}
	return p.Runs[0]
}

// topic looks a topic up, once in a delivery.
func (k *kafkaHere) topic(ctx context.Context, name []byte) (*fedTopic, error) {
	t := k.topics[string(name)]
	if t != nil && t.looked == k.delivery {
		return t, nil
	}
	if t == nil {
		t = &fedTopic{name: string(name), begun: -1}
	}
	now, err := k.cluster.Topic(ctx, t.name)
	if errors.Is(err, producer.ErrNoTopic) {
		return nil, &undeliverable{"topic", err.Error()}
	}
	if err != nil {
		return nil, err
	}
	if now.ID != t.topic.ID {
		t.feeds, t.begun = nil, -1
	}
	changed := now != t.topic
	t.topic = now
	if changed && k.exact() {
		if err := k.follow(ctx, t); err != nil {
			t.topic = producer.Topic{} // look again
			return nil, err
		}
	}
	if err := k.guard.extend(ctx, k, t.name); err != nil {
		return nil, err
	}
	k.topics[t.name], t.looked = t, k.delivery
	return t, nil
}

// follow makes the plan of t what the topic is now.
func (k *kafkaHere) follow(ctx context.Context, t *fedTopic) error {
	name := "plan/" + t.name
	if kept := k.env.State[name]; kept != nil && len(t.plan.Runs) == 0 {
		if err := json.Unmarshal(kept, &t.plan); err != nil {
			return fmt.Errorf("decode the stored state of sink %s: %w", k.env.Name, err)
		}
	}
	t.plan.upgrade(k.feeder)
	if err := k.prefetch(ctx, t); err != nil {
		return err
	}
	for i := range t.topic.Partitions { // how far an earlier life has come
		f, err := k.feed(ctx, t, i)
		if err != nil {
			return err
		}
		t.begun = max(t.begun, f.last)
	}
	next := plan{ID: t.topic.ID, Runs: []planRun{{Count: t.topic.Partitions, Shift: k.shift}}}
	if k.shift != 0 {
		next.ShiftedBy = k.feeder
	}
	if t.plan.ID == t.topic.ID && len(t.plan.Runs) > 0 {
		last := t.plan.Runs[len(t.plan.Runs)-1]
		run := planRun{From: t.begun + 1, Count: t.topic.Partitions, Shift: cmp.Or(last.Shift, k.shift)}
		if run.Count == last.Count && run.Shift == last.Shift {
			return nil
		}
		if run.Shift != last.Shift {
			run.From = k.firstShifted(t.name, run.From)
		}
		next.Runs = append(slices.Clone(t.plan.Runs), run)
		next.Runs = next.Runs[max(0, len(next.Runs)-planRunsMax):]
	}
	if err := k.keep(ctx, name, next); err != nil {
		return err
	}
	t.plan = next
	return nil
}

// prefetchAtOnce is as many calls as an edge host may have in flight.
const prefetchAtOnce = 16

// prefetch has an edge host ask the partitions that are new to it for their positions together.
// A round trip for each takes minutes on a congested link, and begins again if the link breaks.
func (k *kafkaHere) prefetch(ctx context.Context, t *fedTopic) error {
	if k.guard == nil {
		return nil
	}
	known := len(t.feeds)
	k.addFeeds(t)
	err := task.Each(t.feeds[known:], prefetchAtOnce, func(_ int, f *feed) error {
		ref, err := k.cluster.Target(f.id)
		if err == nil {
			f.last, err = ref.Fed(ctx, k.feeder)
		}
		if err != nil {
			return fmt.Errorf("produce to %s: %w", f.id, err)
		}
		f.prefetched = ref
		return nil
	})
	if err != nil {
		t.feeds = t.feeds[:known]
	}
	return err
}

// addFeeds gives t a feed for each partition.
func (k *kafkaHere) addFeeds(t *fedTopic) {
	for len(t.feeds) < int(t.topic.Partitions) {
		f := &feed{of: t, id: partition.ID{Topic: t.name, Index: int32(len(t.feeds))}, last: -1}
		f.done = func(a partition.Appended) {
			f.answer = a
			k.wait.Done()
		}
		t.feeds = append(t.feeds, f)
	}
}

// feed returns a partition of t, with this producer's position in it.
func (k *kafkaHere) feed(ctx context.Context, t *fedTopic, index int32) (*feed, error) {
	k.addFeeds(t)
	if int(index) >= len(t.feeds) {
		return nil, fmt.Errorf("topic %s has %d partitions, but an event is for partition %d; add partitions, or fix partitionIdHeader or defaultPartitionId", t.name, t.topic.Partitions, index)
	}
	f := t.feeds[index]
	if f.listed {
		return f, nil
	}
	ref, err := k.cluster.Target(f.id)
	if err != nil {
		return nil, fmt.Errorf("produce to %s: %w", f.id, err)
	}
	if ref != f.ref {
		f.ref, f.known = ref, false
	}
	if k.exact() && !f.known {
		if f.prefetched != ref {
			f.last, err = ref.Fed(ctx, k.feeder)
		}
		f.prefetched = nil
		if err != nil {
			return nil, fmt.Errorf("produce to %s: %w", f.id, err)
		}
		if err := k.guard.check(ctx, k, f); err != nil {
			return nil, err
		}
		if err := k.confirm(f); err != nil {
			return nil, fmt.Errorf("produce to %s: %w", f.id, err)
		}
	}
	f.known, f.listed = true, true
	k.sent = append(k.sent, f)
	return f, nil
}

// settle takes note of what has become of what was sent.
func (f *feed) settle() error {
	if !f.flying {
		return nil
	}
	f.flying = false
	if f.answer.Err != nil {
		f.failed, f.failedUpto = bytes.Clone(f.batch), f.upto
	}
	f.batch = nil
	f.packer.Reset()
	if err := f.answer.Err; err != nil {
		f.known = false
		return fmt.Errorf("produce to %s: %w", f.id, err)
	}
	f.last = f.upto
	return nil
}

// drop ends the part of f in a delivery.
func (f *feed) drop() {
	f.packer.Reset()
	f.listed, f.records = false, 0
}

// allowed says why the topic would refuse an event, and with it the others of
// its batch.
func allowed(c *partition.Config, e *kafkaEvent, faults *faultpoint.Set) error {
	if c.Compact && e.key == nil {
		return &undeliverable{"key", "the topic is compacted and needs a key, but the event has no header named key"}
	}
	if c.LogAppendTime || c.TimestampBefore < 0 && c.TimestampAfter < 0 {
		return nil
	}
	now := faults.Now()
	if after := c.TimestampAfter; after >= 0 && e.time > now.Add(after).UnixMilli() {
		return &undeliverable{"timestamp", fmt.Sprintf("timestamp %d is more than %v in the future (message.timestamp.after.max.ms)", e.time, after)}
	}
	if before := c.TimestampBefore; before >= 0 && e.time < now.Add(-before).UnixMilli() {
		return &undeliverable{"timestamp", fmt.Sprintf("timestamp %d is more than %v in the past (message.timestamp.before.max.ms)", e.time, before)}
	}
	return nil
}
