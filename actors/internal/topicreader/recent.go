package topicreader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/fetchguard"
	"github.com/sluicehq/sluice/persistence/record"
)

// recentMax is how many records of a partition Recent returns, if they fit into batchBytes.
const recentMax = 100

// Recent is for checkpoint.Channel.
func (s *Session) Recent(ctx context.Context, each func(s *record.Slab, i int)) (delivered bool, err error) {
	s.mu.Lock()
	delivered = s.journal.delivered
	s.mu.Unlock()
	if !delivered {
		return false, nil
	}
	return true, s.visitBefore(ctx, s.progress.position(func(o *offsets) int64 { return o.committed }), 1, each)
}

// Sample is for checkpoint.Topics.
func (s *Session) Sample(ctx context.Context, topic string, places int, each func(s *record.Slab, i int)) error {
	listing, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	listed, err := kadm.NewClient(s.client).ListCommittedOffsets(listing, topic)
	if err = cmp.Or(err, listed.Error()); err != nil {
		return fmt.Errorf("list offsets of topic %s: %w", topic, err)
	}
	ends := Position{}
	for slot, from := range s.slots.Load().sources {
		if end, ok := listed.Lookup(from.topic, from.partition); ok && s.slots.Load().byName[from.topicPartition] == slot {
			ends[slot] = end.Offset
		}
	}
	return s.visitBefore(ctx, ends, places, each)
}

// visitBefore gives each the last records before a position, and before places-1 earlier ones, newest first.
func (s *Session) visitBefore(ctx context.Context, ends Position, places int, each func(s *record.Slab, i int)) error {
	client, err := s.reader.scanner()
	if err != nil {
		return err
	}
	defer client.Close()
	topics, err := s.describe(ctx)
	if err != nil {
		return err
	}
	starts, err := kadm.NewClient(client).ListStartOffsets(ctx, topics.Names()...)
	if err = cmp.Or(err, starts.Error()); err != nil {
		return fmt.Errorf("list offsets of topic %s: %w", s.reader.cfg.Topic, err)
	}
	for _, slot := range slices.Sorted(maps.Keys(ends)) {
		from := s.slots.Load().sources[slot]
		start, exists := starts.Lookup(from.topic, from.partition)
		if !exists {
			continue
		}
		log := partitionLog{from, client.Broker(int(topics[from.topic].Partitions[from.partition].Leader))}
		step := max(recentMax, (ends[slot]-start.Offset)/int64(places)+1)
		for end := ends[slot]; end > start.Offset; end -= step {
			records, err := log.last(ctx, max(start.Offset, end-step), end)
			if err != nil {
				return fmt.Errorf("read the last records of partition %d of topic %s: %w", from.partition, from.topic, err)
			}
			s.visitBackward(records, each)
		}
	}
	return nil
}

func (s *Session) visitBackward(records []*kgo.Record, each func(s *record.Slab, i int)) {
	for _, r := range slices.Backward(records) {
		slab := record.NewSlab(len(r.Key) + len(r.Value) + headerBytes)
		slab.SetTime(time.Now().UnixMilli())
		slab.SetCommon("topic", []byte(r.Topic))
		addEvent(slab, r, &s.reader.cfg, s.reader.cfg.Fields.Needs())
		each(slab, 0)
		slab.Release()
	}
}

// scanner returns a client for a partitionLog, which passes over broken batches.
func (r *Reader) scanner() (*kgo.Client, error) {
	options, err := fetchguard.New(func(fetchguard.Skipped) {}).Options(r.cfg.Options)
	if err != nil {
		return nil, err
	}
	return kgo.NewClient(options...)
}

// partitionLog reads ranges of a partition. Unlike a consumer, it can tell that a range is empty.
type partitionLog struct {
	source
	leader *kgo.Broker
}

// last returns the last records in [start, end), oldest first.
func (l partitionLog) last(ctx context.Context, start, end int64) ([]*kgo.Record, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	records, err := l.window(ctx, start, end)
	if err != nil || len(records) > 0 || start >= end {
		return records, err
	}
	// The range ends in aborted records or an offset gap.
	length := sort.Search(int(end-start), func(i int) bool {
		empty := true
		err = cmp.Or(err, l.scan(ctx, start+int64(i), end, func(*kgo.Record) bool {
			empty = false
			return false
		}))
		return empty
	})
	if err != nil {
		return nil, err
	}
	return l.window(ctx, start, start+int64(length))
}

// window returns the records at the last recentMax offsets of [start, end).
func (l partitionLog) window(ctx context.Context, start, end int64) (records []*kgo.Record, err error) {
	size := 0
	err = l.scan(ctx, max(start, end-recentMax), end, func(r *kgo.Record) bool {
		records = append(records, r)
		size += len(r.Key) + len(r.Value)
		for size > batchBytes && len(records) > 1 {
			size -= len(records[0].Key) + len(records[0].Value)
			records = slices.Delete(records, 0, 1)
		}
		return true
	})
	return records, err
}

// scan visits the committed records in [from, end) while visit returns true.
func (l partitionLog) scan(ctx context.Context, from, end int64, visit func(*kgo.Record) bool) error {
	_, err := l.scanTo(ctx, from, end, visit)
	return err
}

// scanTo is scan, and also returns the offset at which it has stopped.
func (l partitionLog) scanTo(ctx context.Context, from, end int64, visit func(*kgo.Record) bool) (int64, error) {
	for from < end {
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = l.partition, from, 256<<10
		request := kmsg.NewPtrFetchRequest()
		request.IsolationLevel = 1 // read_committed
		request.Topics = []kmsg.FetchRequestTopic{{Topic: l.topic, TopicID: l.id, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
		response, err := request.RequestWith(ctx, l.leader)
		if err != nil {
			return from, err
		}
		if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
			return from, cmp.Or(kerr.ErrorForCode(response.ErrorCode), errors.New("the fetch response lacks the partition"))
		}
		how := kgo.ProcessFetchPartitionOpts{Offset: from, Topic: l.topic, Partition: l.partition, IsolationLevel: kgo.ReadCommitted()}
		got, next := kgo.ProcessFetchPartition(how, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		if got.Err != nil || next <= from {
			return from, got.Err
		}
		for _, r := range got.Records {
			if r.Offset >= end || !visit(r) {
				return r.Offset, nil
			}
		}
		from = next
	}
	return from, nil
}
