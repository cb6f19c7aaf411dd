package kafkaclient

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// begin is where a partition is begun without a committed offset: where was asked
// for, else where auto.offset.reset says, else the command's default.
func (r Reading) begin(reset string) kafkaadmin.Target {
	switch {
	case r.Asked || reset == "":
		return r.At
	case reset == "none":
		return kafkaadmin.Target{Kind: kafkaadmin.ToCommitted}
	}
	at, _ := ParseOffset(reset) // its words were checked
	return at
}

// note commits where a group begins before it reads, as Kafka's consumer commits
// its position without records, too. Else a run that reads nothing would leave no
// trace, and the next one would pass over what came between them.
func (r Reading) note(cmd *cobra.Command, c *clientprops.Client) func(context.Context, *kgo.Client, map[string][]int32) {
	return func(open context.Context, cl *kgo.Client, assigned map[string][]int32) {
		ctx, cancel := context.WithTimeout(open, reachMax)
		defer cancel()
		if err := r.noteBegin(ctx, cl, c, assigned); err != nil && open.Err() == nil {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning:", Refusal("commit the start offsets of group "+c.Group, err, ""))
		}
	}
}

func (r Reading) noteBegin(ctx context.Context, cl *kgo.Client, c *clientprops.Client, assigned map[string][]int32) error {
	begins, err := r.begins(ctx, kadm.NewClient(cl), c, slices.Collect(maps.Keys(assigned)))
	if err != nil {
		return err
	}
	var before []*kgo.Record // what is committed is the offset after a record
	begins.Each(func(o kadm.Offset) {
		if slices.Contains(assigned[o.Topic], o.Partition) {
			before = append(before, &kgo.Record{Topic: o.Topic, Partition: o.Partition, LeaderEpoch: o.LeaderEpoch, Offset: o.At - 1})
		}
	})
	return cl.CommitRecords(ctx, before...)
}

// begins are where the group begins in those partitions of topics for which it has
// committed nothing.
func (r Reading) begins(ctx context.Context, ac *kadm.Client, c *clientprops.Client, topics []string) (kadm.Offsets, error) {
	list := readableEnds(ac, c)
	switch {
	case r.At.Kind == kafkaadmin.ToStart:
		list = ac.ListStartOffsets
	case r.At.Kind != kafkaadmin.ToEnd:
		return nil, nil // no position that Kafka's consumer could have
	}
	known, err := ac.FetchOffsetsForTopics(kadm.RequireStable(ctx), c.Group, topics...)
	if err != nil {
		return nil, err
	}
	listed, err := kafkaadmin.ListOffsets(ctx, list, topics)
	if err != nil {
		return nil, err
	}
	begins := kadm.Offsets{}
	listed.Each(func(o kadm.ListedOffset) {
		if k, _ := known.Lookup(o.Topic, o.Partition); k.At < 0 && o.Err == nil {
			begins.AddOffset(o.Topic, o.Partition, o.Offset, o.LeaderEpoch)
		}
	})
	return begins, nil
}

// startAt is where a consumer begins with t.
func startAt(t kafkaadmin.Target) kgo.Offset {
	at := kgo.NewOffset()
	switch t.Kind {
	case kafkaadmin.ToStart:
		return at.AtStart()
	case kafkaadmin.ToEnd:
		return at.AtEnd()
	case kafkaadmin.BeforeEnd:
		return at.AtEnd().Relative(-t.N)
	case kafkaadmin.AtTime:
		return at.AfterMilli(t.N)
	case kafkaadmin.ToCommitted:
		return at.AtCommitted()
	}
	return at.At(t.N)
}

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
		found, err := kafkaadmin.DescribeTopics(ctx, admin, topic)
		if err != nil {
			return nil, Worded(err)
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
