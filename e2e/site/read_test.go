package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// isolation is an isolation level, numbered as in Kafka's protocol.
type isolation int8

const (
	readUncommitted isolation = iota
	readCommitted
)

func (i isolation) String() string { return [...]string{"read_uncommitted", "read_committed"}[i] }

// partition is one whose replicas can be read, whether they lead or not.
type partition struct {
	kadm.PartitionDetail
	topicID kadm.TopicID
	client  *kgo.Client
}

func (p partition) String() string { return fmt.Sprint(p.Topic, "/", p.Partition) }

// describe lists the partitions of some topics, or of all.
func describe(ctx context.Context, c *cluster, topics ...string) (list []partition, err error) {
	details, err := c.Admin().ListTopicsWithInternal(ctx, topics...)
	if err := cmp.Or(err, details.Error()); err != nil {
		return nil, err
	}
	for _, t := range details.Sorted() {
		for _, p := range t.Partitions.Sorted() {
			list = append(list, partition{p, t.ID, c.Client()})
		}
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("the metadata has no partitions of %v", topics)
	}
	return list, nil
}

// served is what a replica has served: all its records from start up to end, without markers.
type served struct {
	node       int32
	start, end int64
	records    []*kgo.Record
}

var decompressor = kgo.DefaultDecompressor()

// read fetches from one replica up to its end.
func (p partition) read(ctx context.Context, node int32, level isolation, from int64) (served, error) {
	log := served{node: node, start: from, end: from}
	for {
		answer, err := p.fetch(ctx, node, level, log.end)
		if err != nil {
			return log, fmt.Errorf("fetch %v from n%d at %d: %w", p, node, log.end, err)
		}
		options, end := kgo.ProcessFetchPartitionOpts{Offset: log.end, Topic: p.Topic, Partition: p.Partition}, answer.HighWatermark
		if level == readCommitted {
			options.IsolationLevel, end = kgo.ReadCommitted(), answer.LastStableOffset
		}
		fetched, next := kgo.ProcessFetchPartition(options, answer, decompressor, nil)
		if fetched.Err != nil {
			return log, fmt.Errorf("decode %v from n%d at %d: %w", p, node, log.end, fetched.Err)
		}
		if next == log.end && next < end {
			return log, fmt.Errorf("n%d serves nothing of %v at %d, below its end %d", node, p, next, end)
		}
		log.records = append(log.records, fetched.Records...)
		log.end = next
		if next >= end {
			return log, nil
		}
	}
}

func (p partition) fetchRequest(level isolation, offset int64) *kmsg.FetchRequest {
	part := kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = p.Partition, offset, 8<<20
	request := kmsg.NewPtrFetchRequest()
	request.MaxWaitMillis, request.MinBytes, request.IsolationLevel = 300, 1, int8(level)
	request.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic, TopicID: p.topicID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	return request
}

func (p partition) fetch(ctx context.Context, node int32, level isolation, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	response, err := p.fetchRequest(level, offset).RequestWith(ctx, p.client.Broker(int(node)))
	if err != nil {
		return nil, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return nil, cmp.Or(kerr.ErrorForCode(response.ErrorCode), errors.New("the answer lacks the partition"))
	}
	answer := &response.Topics[0].Partitions[0]
	return answer, kerr.ErrorForCode(answer.ErrorCode)
}

// offsetLister is one of kadm's List…Offsets.
type offsetLister func(context.Context, ...string) (kadm.ListedOffsets, error)

// offsetOf is what list says of a partition.
func offsetOf(ctx context.Context, list offsetLister, topic string, partition int32) (int64, error) {
	offsets, err := list(ctx, topic)
	o, ok := offsets.Lookup(topic, partition)
	if !ok {
		return 0, cmp.Or(err, fmt.Errorf("no offset of %s/%d", topic, partition))
	}
	return o.Offset, o.Err
}

// readTopic returns the committed records of a topic that retention leaves alone, partition after
// partition. It waits for open transactions to end.
func readTopic(ctx context.Context, c *cluster, topic string) (records []*kgo.Record, err error) {
	err = eventually(ctx, func(ctx context.Context) error {
		records = nil
		list, err := describe(ctx, c, topic)
		for _, p := range list {
			end, err := offsetOf(ctx, c.Admin().ListEndOffsets, topic, p.Partition)
			if err != nil {
				return err
			}
			log, err := p.read(ctx, p.Leader, readCommitted, 0)
			if err != nil {
				return err
			}
			if log.end < end {
				return fmt.Errorf("a transaction hangs: %v is stable up to %d of %d", p, log.end, end)
			}
			records = append(records, log.records...)
		}
		return err
	})
	return records, err
}

// sameSequence names the first place at which got differs from want.
func sameSequence[T comparable](what string, got, want []T) error {
	i := 0
	for i < min(len(got), len(want)) && got[i] == want[i] {
		i++
	}
	if i == max(len(got), len(want)) {
		return nil
	}
	return fmt.Errorf("%s: got %d, want %d; from number %d on got %v, want %v",
		what, len(got), len(want), i, got[i:min(i+3, len(got))], want[i:min(i+3, len(want))])
}

// upTo returns 0 to n-1.
func upTo(n int64) (numbers []int64) {
	for i := range n {
		numbers = append(numbers, i)
	}
	return numbers
}
