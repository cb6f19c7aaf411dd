package kafkaclient

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// startOffsets are where a consumer begins, by topic and partition.
type startOffsets map[string]map[int32]kgo.Offset

// acrossGaps resolves --offset -N for the topics in which it reaches an offset gap, as the client
// would count the gap's offsets. It has all partitions of such a topic.
func (r Reading) acrossGaps(ctx context.Context, c *clientprops.Client) (startOffsets, error) {
	if r.At.Kind != kafkaadmin.BeforeEnd || r.Pattern {
		return nil, nil
	}
	cl, err := Dial(ctx, c.Servers, c.Options...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, reachMax)
	defer cancel()
	// The consumer waits for a topic or a leader that is missing now, and reports what it is refused.
	admin := kadm.NewClient(cl)
	ends, _ := readableEnds(admin, c)(ctx, r.Topics...)
	gaps, _ := gapquery.All(ctx, cl, ends)
	starts := startOffsets{}
	for topic := range gaps {
		found, err := Topics(ctx, admin, topic)
		if err != nil {
			return nil, err
		}
		offsets := map[int32]kgo.Offset{}
		for _, p := range found[0].Partitions {
			offsets[p.Partition] = startAt(r.At)
			end := ends[topic][p.Partition].Offset
			if at := gaps[topic][p.Partition].Shift(end, -r.At.N); at < end-r.At.N {
				offsets[p.Partition] = kgo.NewOffset().At(max(at, p.Start, 0))
				starts[topic] = offsets
			}
		}
	}
	return starts, nil
}

// readableEnds lists the ends of partitions at the isolation level of c.
func readableEnds(admin *kadm.Client, c *clientprops.Client) func(context.Context, ...string) (kadm.ListedOffsets, error) {
	if c.Value("isolation.level") == "read_committed" {
		return admin.ListCommittedOffsets
	}
	return admin.ListEndOffsets
}

// of returns the start of a partition, or otherwise.
func (s startOffsets) of(topic string, partition int32, otherwise kgo.Offset) kgo.Offset {
	if at, ok := s[topic][partition]; ok {
		return at
	}
	return otherwise
}

// consume reads topics without a group.
func (s startOffsets) consume(topics []string) []kgo.Opt {
	others := slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return s[topic] != nil })
	return []kgo.Opt{kgo.ConsumePartitions(s), kgo.ConsumeTopics(others...)}
}

// adjust applies s to the partitions in which a group has committed nothing.
func (s startOffsets) adjust(_ context.Context, fetched map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	for topic, partitions := range fetched {
		for partition, at := range partitions {
			if at.EpochOffset().Offset < 0 {
				partitions[partition] = s.of(topic, partition, at)
			}
		}
	}
	return fetched, nil
}
