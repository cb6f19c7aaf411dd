package site

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
)

const (
	orderedKeys          = 12
	orderedPartitionsMax = 8
	// scalePause lets a topic that has grown be sealed.
	scalePause = 30 * time.Second
	// shrinkTakes is how soon empty partitions would go.
	shrinkTakes = 12 * time.Second
	// indexStall keeps the index behind until the producer knows of new partitions. The sink waits longer for an answer.
	indexStall = 12 * time.Second
)

// ordered counts up for each key of a topic with scale=ordered, which is scaled under its group.
type ordered struct {
	site *site
	// writing is held by the producer during a round, and by the operator while producers must be stopped.
	writing     sync.Mutex
	producer    *kgo.Client
	lastWritten atomic.Int32 // the highest partition that has records
	partitions  int
	rounds      atomic.Int64              // acknowledged
	next        [orderedKeys]atomic.Int64 // the first number of each key that the group has not read
}

func startOrdered(s *site) workload {
	o := &ordered{site: s, partitions: int(topics["ordered"].partitions)}
	o.producer = s.cluster.connect(s.readers.ctx, kgo.DefaultProduceTopic("ordered"), kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))
	s.writers.every(4*writePause, func(int) { o.produce() })
	member := append([]kgo.Opt{kgo.ConsumerGroup("ordered"), kgo.ConsumeTopics("ordered"), kgo.AutoCommitInterval(time.Second)},
		pick(s.rnd, oldProtocols, newProtocols).groups...)
	for range 2 {
		client := s.cluster.connect(s.readers.ctx, member...)
		s.readers.every(writePause, func(int) { client.PollFetches(s.readers.ctx).EachRecord(o.consume) })
	}
	return workload{name: "ordered topic", routines: []routine{{change{"scale the ordered topic", o.scale}, scalePause}}, drain: o.drain, verify: o.verify}
}

func (o *ordered) produce() {
	o.writing.Lock()
	defer o.writing.Unlock()
	var records []*kgo.Record
	for key := range orderedKeys {
		records = append(records, kgo.KeyStringRecord(fmt.Sprint(key), fmt.Sprintf(`{"number":%d}`, o.rounds.Load())))
	}
	if err := produce(o.site.ctx, o.producer, records...); err != nil {
		o.site.check("produce to the ordered topic", err)
		return
	}
	o.site.index.rounds.Store(o.rounds.Add(1))
	for _, r := range records {
		o.lastWritten.Store(max(o.lastWritten.Load(), r.Partition))
	}
}

func numbersOf(r *kgo.Record) (key int, number int64) {
	key, _ = strconv.Atoi(string(r.Key))
	_, _ = fmt.Sscanf(string(r.Value), `{"number":%d}`, &number)
	return key, number
}

// consume lets a record come again after a rebalance, but none early.
func (o *ordered) consume(r *kgo.Record) {
	key, number := numbersOf(r)
	if next := o.next[key].Load(); number > next {
		o.site.check("each key stays in order", fmt.Errorf("number %d of key %d comes from partition %d before number %d", number, key, r.Partition, next))
	}
	o.next[key].CompareAndSwap(number, number+1)
}

func (o *ordered) scale(rnd *rand.Rand) error {
	// Order is promised to a group that has committed.
	err := eventually(o.site.ctx, func(ctx context.Context) error {
		offsets, err := o.site.cluster.Admin().FetchOffsets(ctx, "ordered")
		if offsets["ordered"][0].At <= 0 {
			return errors.Join(err, errors.New("the group has not committed"))
		}
		return nil
	})
	if err != nil {
		return err
	}
	if o.partitions > 1 && rnd.IntN(2) == 0 {
		if err := o.tryToShrink(); err != nil {
			return err
		}
	}
	if o.partitions == orderedPartitionsMax {
		return nil
	}
	o.partitions *= 2
	time.AfterFunc(indexStall, o.site.index.Stall())
	for range 5 { // more than its reader fetches ahead
		o.produce()
		backoff.Sleep(o.site.ctx, writePause/4)
	}
	return o.scaleTo(o.partitions)
}

// tryToShrink orders a shrink, and cancels it. It must delete nothing, since retention keeps all.
func (o *ordered) tryToShrink() error {
	last := func() int64 { return int64(o.lastWritten.Load()) }
	if err := reaches(o.site.ctx, "the last partition with records", int64(o.partitions/2), last); err != nil {
		return err
	}
	o.writing.Lock()
	defer o.writing.Unlock()
	if err := o.scaleTo(o.partitions / 2); err != nil {
		return err
	}
	backoff.Sleep(o.site.ctx, shrinkTakes)
	return o.scaleTo(o.partitions)
}

func (o *ordered) scaleTo(partitions int) error {
	o.site.note("  to %d partitions", partitions)
	return eventually(o.site.ctx, func(ctx context.Context) error {
		_, err := o.site.cluster.run(ctx, "scale", "topic", "ordered", "--partitions", fmt.Sprint(partitions))
		if err != nil && strings.Contains(err.Error(), "already") { // from an attempt whose answer was lost
			return nil
		}
		return err
	})
}

func (o *ordered) drain(ctx context.Context) error {
	for key := range o.next {
		if err := reaches(ctx, fmt.Sprint("records of key ", key), o.rounds.Load(), o.next[key].Load); err != nil {
			return err
		}
	}
	return nil
}

func (o *ordered) verify(ctx context.Context) error {
	records, err := readTopic(ctx, o.site.cluster, "ordered")
	var byKey [orderedKeys][]int64
	for _, r := range records {
		key, number := numbersOf(r)
		byKey[key] = append(byKey[key], number)
	}
	for key, numbers := range byKey {
		slices.Sort(numbers)
		err = errors.Join(err, sameSequence(fmt.Sprint("records of key ", key), numbers, upTo(o.rounds.Load())))
	}
	return err
}
