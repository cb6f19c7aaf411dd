package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
)

// How long a leader may take before its partitions count as unavailable.
const (
	offsetsTimeout = 3 * time.Second
	fetchTimeout   = 10 * time.Second
)

// topicNameMax is Kafka's limit.
const topicNameMax = 249

// ListOffsets' times for the two ends of a log.
const (
	latest   = -1
	earliest = -2
)

// partition is what a request knows of one.
type partition struct {
	index, leader int32
	start, end    int64 // of what the caller may read
	gaps          offsetgap.List
	err           error // why it cannot be read
}

// topic is the partitions that a query selects, and the way to their leaders.
type topic struct {
	client     *kgo.Client
	name       string
	id         [16]byte
	isolation  int8
	partitions []*partition // consecutive
}

// describe returns a topic's metadata, and never creates it.
func describe(ctx context.Context, client kmsg.Requestor, name string) (*kmsg.MetadataResponseTopic, error) {
	if len(name) > topicNameMax {
		return nil, kerr.UnknownTopicOrPartition
	}
	req := kmsg.NewPtrMetadataRequest()
	req.Topics, req.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &name}}, false
	req.IncludeTopicAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("find topic %s: %w", name, err)
	}
	if resp.Topics[0].ErrorCode == kerr.InvalidTopicException.Code {
		return nil, kerr.UnknownTopicOrPartition
	}
	return &resp.Topics[0], kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

func noPartition(t *kmsg.MetadataResponseTopic, index int32) error {
	return invalid("topic %s has no partition %d; its last is %d", *t.Topic, index, len(t.Partitions)-1)
}

// openTopic finds the leaders and the bounds of the partitions.
func openTopic(ctx context.Context, client *kgo.Client, q *query) (*topic, error) {
	found, err := describe(ctx, client, q.topic)
	if err != nil {
		return nil, err
	}
	count := int32(len(found.Partitions))
	if q.first >= count {
		return nil, noPartition(found, q.first)
	}
	t := &topic{client: client, name: q.topic, id: found.TopicID}
	if !q.uncommitted {
		t.isolation = 1
	}
	for _, p := range found.Partitions[q.first : min(q.last, count-1)+1] {
		t.partitions = append(t.partitions, &partition{index: p.Partition, leader: p.Leader})
	}
	if len(t.partitions) > partitionsMax {
		return nil, invalid("%d partitions are too many at once; choose up to %d, as in partition=0-%d", len(t.partitions), partitionsMax, partitionsMax-1)
	}
	if found.AuthorizedOperations&(1<<kmsg.ACLOperationRead) == 0 {
		// Refused even if the topic is empty. The fetch puts the denial in the leader's audit log.
		if _, err := t.fetch(ctx, t.partitions[0], 0, 1); err != nil {
			return nil, kerr.TopicAuthorizationFailed
		}
	}
	t.listOffsets(ctx, earliest, func(p *partition, offset int64) { p.start = offset })
	t.refreshEnds(ctx)
	return t, nil
}

func (t *topic) refreshEnds(ctx context.Context) {
	t.listOffsets(ctx, latest, func(p *partition, offset int64) { p.end = max(offset, p.start) })
}

// listOffsets asks all leaders at once. It calls set, concurrently, or sets err for each
// partition that has not failed before.
func (t *topic) listOffsets(ctx context.Context, at int64, set func(*partition, int64)) {
	ctx, cancel := context.WithTimeout(ctx, offsetsTimeout)
	defer cancel()
	wanted := map[int32][]kmsg.ListOffsetsRequestTopicPartition{}
	for _, p := range t.partitions {
		if p.leader < 0 {
			p.err = kerr.LeaderNotAvailable
		}
		if p.err == nil {
			want := kmsg.ListOffsetsRequestTopicPartition{Partition: p.index, CurrentLeaderEpoch: -1, Timestamp: at}
			if at == earliest {
				want.UnknownTags = gapquery.Query{}.Tags()
			}
			wanted[p.leader] = append(wanted[p.leader], want)
		}
	}
	var asking task.Group
	for leader, partitions := range wanted {
		asking.Start(func() {
			req := kmsg.NewPtrListOffsetsRequest()
			req.IsolationLevel, req.Topics = t.isolation, []kmsg.ListOffsetsRequestTopic{{Topic: t.name, Partitions: partitions}}
			resp, err := req.RequestWith(ctx, t.client.Broker(int(leader)))
			if err != nil {
				_ = t.unreachable(leader, err)
				return
			}
			for _, answer := range resp.Topics[0].Partitions {
				p := t.partitions[answer.Partition-t.partitions[0].index]
				if p.err = kerr.ErrorForCode(answer.ErrorCode); p.err == nil {
					p.gaps = p.gaps.With(gapquery.Answered(&answer.UnknownTags)...)
					set(p, answer.Offset)
				}
			}
		})
	}
	asking.Wait()
}

// unreachable fails all partitions of a leader, so that a request waits for it only once.
func (t *topic) unreachable(leader int32, why error) error {
	err := fmt.Errorf("its leader, node %d, does not answer: %w", leader, localclient.Explain(why))
	for _, p := range t.partitions {
		if p.leader == leader {
			p.err = err
		}
	}
	return err
}

// fetched is the answer to a fetch from one partition.
type fetched = kmsg.FetchResponseTopicPartition

// fetch returns about so many bytes from offset on, and at least one batch.
func (t *topic) fetch(ctx context.Context, p *partition, offset int64, bytes int32) (*fetched, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	want := kmsg.NewFetchRequestTopicPartition()
	want.Partition, want.FetchOffset, want.PartitionMaxBytes = p.index, offset, bytes
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel, req.MaxBytes = t.isolation, bytes
	if offset < p.end { // the records exist, but may have to come from the tier
		req.MinBytes, req.MaxWaitMillis = 1, int32(fetchTimeout.Milliseconds()*4/5)
	}
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.name, TopicID: t.id, Partitions: []kmsg.FetchRequestTopicPartition{want}}}
	resp, err := req.RequestWith(ctx, t.client.Broker(int(p.leader)))
	switch {
	case err != nil:
		return nil, t.unreachable(p.leader, err)
	case len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0:
		return nil, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errors.New("the leader's answer is empty"))
	}
	answer := &resp.Topics[0].Partitions[0]
	return answer, kerr.ErrorForCode(answer.ErrorCode)
}

// failure is an error that concerns the whole request, and not just some partitions.
func (t *topic) failure() error {
	if slices.ContainsFunc(t.partitions, func(p *partition) bool { return errors.Is(p.err, kerr.TopicAuthorizationFailed) }) {
		return kerr.TopicAuthorizationFailed
	}
	return nil
}
