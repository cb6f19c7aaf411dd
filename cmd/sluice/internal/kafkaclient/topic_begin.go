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
	listed, err := listOffsets(ctx, list, topics)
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
