package kafkatools

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
)

// addLeaderEpochs adds the column of --verbose to the table of a group's offsets.
func addLeaderEpochs(ctx context.Context, c *kadm.Client, g kafkaclient.GroupRow, table [][]string) error {
	const afterPartition = 3
	committed, err := c.FetchOffsets(ctx, g.Name)
	if err != nil {
		return err
	}
	table[0] = slices.Insert(table[0], afterPartition, "LEADER-EPOCH")
	for i, p := range g.Lag {
		epoch := "-"
		if o, ok := committed.Lookup(p.Topic, p.Partition); ok && o.LeaderEpoch >= 0 {
			epoch = fmt.Sprint(o.LeaderEpoch)
		}
		table[i+1] = slices.Insert(table[i+1], afterPartition, epoch)
	}
	return nil
}

// addGroupEpochs adds the columns of --verbose to the table of a group's state. A classic group has no epochs.
func addGroupEpochs(ctx context.Context, c *kadm.Client, g kafkaclient.GroupRow, table [][]string) error {
	const afterState = 4
	epochs := []string{"-", "-"}
	if g.Type == "consumer" {
		found, err := c.DescribeConsumerGroups(ctx, g.Name)
		if err := cmp.Or(err, found[g.Name].Err); err != nil {
			return err
		}
		epochs = []string{fmt.Sprint(found[g.Name].Epoch), fmt.Sprint(found[g.Name].AssignmentEpoch)}
	}
	table[0] = slices.Insert(table[0], afterState, "GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH")
	table[1] = slices.Insert(table[1], afterState, epochs...)
	return nil
}
