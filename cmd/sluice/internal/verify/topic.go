package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/topologies/clientprops"
)

const (
	requestMax    = 5 * time.Second // for metadata or offsets
	fetchBytesMax = 1 << 20
)

var (
	errNoAnswer = errors.New("the broker did not answer in time")
	errCorrupt  = errors.New("corrupt batch")
)

// topic sends plain requests about one topic. A consumer would not do: it caches
// metadata, and hides truncation and gaps by moving its own offset.
type topic struct {
	client *kgo.Client
	name   string
}

// snapshot is what the cluster says of the topic at one time.
type snapshot struct {
	id         [16]byte // zero before Kafka 2.8
	replicas   int
	partitions []partition
}

// partition is a partition's leader and offsets; end is the high watermark.
type partition struct {
	index         int32
	leader, epoch int32
	start, end    int64
	err           error // if set, the offsets are unknown
}

// describe asks any broker for the leaders, and the leaders for the offsets.
func (t *topic) describe(ctx context.Context) (snapshot, error) {
	s, err := t.metadata(ctx)
	if err != nil {
		return s, err
	}
	byLeader := map[int32]map[int32]*partition{}
	for i := range s.partitions {
		if p := &s.partitions[i]; p.err == nil {
			if byLeader[p.leader] == nil {
				byLeader[p.leader] = map[int32]*partition{}
			}
			byLeader[p.leader][p.index] = p
		}
	}
	var asking sync.WaitGroup
	for leader, partitions := range byLeader {
		asking.Go(func() {
			const earliest, latest = -2, -1
			if t.listOffsets(ctx, leader, partitions, earliest, func(p *partition, offset int64) { p.start = offset }) {
				t.listOffsets(ctx, leader, partitions, latest, func(p *partition, offset int64) { p.end = offset })
			}
		})
	}
	asking.Wait()
	return s, nil
}

func (t *topic) metadata(ctx context.Context) (snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &t.name}}
	resp, err := req.RequestWith(ctx, t.client)
	if err != nil {
		return snapshot{}, explain(err)
	}
	if len(resp.Topics) != 1 {
		return snapshot{}, fmt.Errorf("the broker described %d topics, not one", len(resp.Topics))
	}
	found := resp.Topics[0]
	if err := kerr.ErrorForCode(found.ErrorCode); err != nil {
		return snapshot{}, err
	}
	if len(found.Partitions) == 0 {
		return snapshot{}, kerr.LeaderNotAvailable
	}
	s := snapshot{id: found.TopicID, replicas: len(found.Partitions[0].Replicas), partitions: make([]partition, len(found.Partitions))}
	for i := range s.partitions {
		s.partitions[i] = partition{index: int32(i), err: kerr.LeaderNotAvailable}
	}
	for _, p := range found.Partitions {
		if p.Leader >= 0 && p.Partition >= 0 && int(p.Partition) < len(s.partitions) {
			s.partitions[p.Partition] = partition{index: p.Partition, leader: p.Leader, epoch: p.LeaderEpoch}
		}
	}
	return s, nil
}

// listOffsets calls set for each partition that has an offset, and gives the others an
// error. It reports whether the leader answered.
func (t *topic) listOffsets(ctx context.Context, leader int32, partitions map[int32]*partition, timestamp int64, set func(*partition, int64)) bool {
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: t.name}}
	for _, p := range partitions {
		ask := kmsg.NewListOffsetsRequestTopicPartition()
		ask.Partition, ask.CurrentLeaderEpoch, ask.Timestamp = p.index, p.epoch, timestamp
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, ask)
	}
	resp, err := req.RequestWith(ctx, t.client.Broker(int(leader)))
	answers := map[int32]kmsg.ListOffsetsResponseTopicPartition{}
	if err == nil && len(resp.Topics) == 1 {
		for _, a := range resp.Topics[0].Partitions {
			answers[a.Partition] = a
		}
	}
	for _, p := range partitions {
		switch a, ok := answers[p.index]; {
		case err != nil:
			p.err = explain(err)
		case !ok || a.ErrorCode != 0 || a.Offset < 0:
			p.err = cmp.Or(kerr.ErrorForCode(a.ErrorCode), error(kerr.OffsetNotAvailable))
		default:
			set(p, a.Offset)
		}
	}
	return err == nil
}

// fetch reads from an offset, uncommitted records included, and returns the offset to go
// on from. With errCorrupt it returns the records before the damage.
func (t *topic) fetch(ctx context.Context, id [16]byte, p partition, from int64) (_ kgo.FetchPartition, next int64, _ error) {
	ask := kmsg.NewFetchRequestTopicPartition()
	ask.Partition, ask.CurrentLeaderEpoch, ask.FetchOffset, ask.PartitionMaxBytes = p.index, p.epoch, from, fetchBytesMax
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxWaitMillis = 1, int32(retryEvery.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.name, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{ask}}}
	resp, err := req.RequestWith(ctx, t.client.Broker(int(p.leader)))
	switch {
	case err != nil:
		return kgo.FetchPartition{}, from, explain(err)
	case resp.ErrorCode != 0:
		return kgo.FetchPartition{}, from, kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return kgo.FetchPartition{}, from, errors.New("the fetch response lacks the partition")
	}
	answer := &resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return kgo.FetchPartition{}, from, err
	}
	how := kgo.ProcessFetchPartitionOpts{Offset: from, Topic: t.name, Partition: p.index}
	got, next := kgo.ProcessFetchPartition(how, answer, kgo.DefaultDecompressor(), nil)
	if got.Err != nil {
		return got, next, fmt.Errorf("%w: %w", errCorrupt, got.Err)
	}
	return got, next, nil
}

// explain words a client's error for the user.
func explain(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return errNoAnswer
	}
	return clientprops.Explain(err)
}
