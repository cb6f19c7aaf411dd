package cutover

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/txnimport"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
)

const (
	// requestPartitions is small, since a partition has a producer for each of a day's Flink checkpoints.
	requestPartitions = 16
	parallelRequests  = 4
	// otherTopicsTimeout keeps the topics that stay behind from prolonging the clients' pause.
	otherTopicsTimeout = 2 * time.Second
)

// txnSource is what a cluster tells about its transactions.
type txnSource struct {
	transactions []coordinated.Transaction
	moving       map[string]bool      // by topic
	writes       map[int64][]txnWrite // by producer id, one for each topic
	// oldestMillis is the last write of the longest idle producer that a moving topic remembers.
	oldestMillis int64
	// listedMillis is when the ids were asked for.
	listedMillis int64
	// partial says that writes may lack some topics that do not move.
	partial bool
}

// txnWrite says that a transactional producer has written to a topic, last with that epoch.
type txnWrite struct {
	topic string
	epoch int32
	// endedMillis is the time of its last marker, or 0 while its transaction is open.
	endedMillis int64
}

func newTxnSource(moving []string) *txnSource {
	s := &txnSource{moving: map[string]bool{}, writes: map[int64][]txnWrite{}, oldestMillis: math.MaxInt64}
	for _, topic := range moving {
		s.moving[topic] = true
	}
	return s
}

// readTransactions asks for the ids first, so that the partitions know the producer of every finished transaction.
func readTransactions(ctx context.Context, client *kgo.Client, moving []string) (*txnSource, error) {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	s := newTxnSource(moving)
	s.listedMillis = time.Now().UnixMilli()
	seesInternal := slices.ContainsFunc(metadata.Topics, func(t kmsg.MetadataResponseTopic) bool {
		return t.Topic != nil && *t.Topic == coordinated.TransactionsTopic
	})
	if s.transactions, err = coordinated.Transactions(ctx, client, seesInternal); err != nil {
		return nil, err
	}
	if err := s.readProducers(ctx, client, s.partitions(metadata, true)); err != nil {
		return nil, err
	}
	if len(s.transactions) > 0 {
		limited, cancel := context.WithTimeout(ctx, otherTopicsTimeout)
		defer cancel()
		err := s.readProducers(limited, client, s.partitions(metadata, false))
		s.partial = err != nil || !seesInternal // other topics are likely to be hidden too
	}
	return s, ctx.Err()
}

func (s *txnSource) partitions(metadata *kmsg.MetadataResponse, moving bool) (ids []partition.ID) {
	for _, t := range metadata.Topics {
		if t.Topic == nil || t.IsInternal || s.moving[*t.Topic] != moving {
			continue
		}
		for _, p := range t.Partitions {
			ids = append(ids, partition.ID{Topic: *t.Topic, Index: p.Partition})
		}
	}
	return ids
}

// readProducers goes on after a partition that refuses, and returns the last such error.
func (s *txnSource) readProducers(ctx context.Context, client *kgo.Client, ids []partition.ID) (refused error) {
	var mu sync.Mutex
	err := task.Each(slices.Collect(slices.Chunk(ids, requestPartitions)), parallelRequests, func(_ int, ids []partition.ID) error {
		answer, err := producersRequest(ids).RequestWith(ctx, client)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		for _, t := range answer.Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					refused = fmt.Errorf("the producers of %s-%d: %w", t.Topic, p.Partition, err)
				}
				for _, producer := range p.ActiveProducers {
					s.addProducer(t.Topic, producer)
				}
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return refused
}

func producersRequest(ids []partition.ID) *kmsg.DescribeProducersRequest {
	q := kmsg.NewPtrDescribeProducersRequest()
	for i, id := range ids {
		if i == 0 || ids[i-1].Topic != id.Topic {
			q.Topics = append(q.Topics, kmsg.DescribeProducersRequestTopic{Topic: id.Topic})
		}
		t := &q.Topics[len(q.Topics)-1]
		t.Partitions = append(t.Partitions, id.Index)
	}
	return q
}

type activeProducer = kmsg.DescribeProducersResponseTopicPartitionActiveProducer

func (s *txnSource) addProducer(topic string, p activeProducer) {
	open := p.CurrentTxnStartOffset >= 0
	if !open && p.CoordinatorEpoch < 0 { // it is only idempotent
		return
	}
	var ended int64
	if !open { // the time of a marker is the broker's
		ended = p.LastTimestamp
	}
	if s.moving[topic] && ended > 0 {
		s.oldestMillis = min(s.oldestMillis, ended)
	}
	writes := s.writes[p.ProducerID]
	if i := slices.IndexFunc(writes, func(w txnWrite) bool { return w.topic == topic }); i >= 0 {
		writes[i].epoch = max(writes[i].epoch, p.ProducerEpoch)
		writes[i].endedMillis = max(writes[i].endedMillis, ended)
	} else {
		s.writes[p.ProducerID] = append(writes, txnWrite{topic, p.ProducerEpoch, ended})
	}
}

// invalidateImports removes the imported commits that may have records in topics: those whose producer they
// know, or no topic knew. It needs a node's own client, and leaves the cluster's own commits alone.
func invalidateImports(ctx context.Context, local *kgo.Client, topics []string) error {
	if ids, err := coordinated.TransactionalIDs(ctx, local); len(ids) == 0 { // spares asking every partition
		return err
	}
	here, err := readTransactions(ctx, local, topics)
	if err != nil {
		return err
	}
	invalid := make([]coordinated.ImportedID, len(here.transactions))
	for i, t := range here.transactions {
		invalid[i].ID, invalid[i].Action = t.ID, txnimport.InvalidateIfNoTopic
		if t.Committed() && here.movingTopic(&t) != "" {
			invalid[i].Action = txnimport.Invalidate
		}
	}
	_, err = coordinated.ImportIDs(ctx, local, invalid)
	return err
}
