package kafkaclient

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/coordwait"
)

// ForGroups returns flags whose requests first wait for the coordinators of groups.
func (f *BrokerFlags) ForGroups(groups ...string) *BrokerFlags {
	waiting := *f
	waiting.groups = groups
	return &waiting
}

// untilCoordinated repeats try while its coordinator is loading, or does not exist yet.
func untilCoordinated(cmd *cobra.Command, limit time.Duration, try func(context.Context) error) error {
	wait := cli.Wait{For: "the coordinator", Limit: limit, FirstAttempt: adminMax, Retriable: coordwait.NotReady, Notes: cmd.ErrOrStderr()}
	return wait.Until(cmd.Context(), try)
}

// awaitCoordinators fails only if the command can do nothing. Other errors are the command's to report.
func (f *BrokerFlags) awaitCoordinators(cmd *cobra.Command, limit time.Duration, cl *kgo.Client) error {
	if len(f.groups) == 0 {
		return nil
	}
	err := untilCoordinated(cmd, limit, func(ctx context.Context) error {
		described, err := kadm.NewClient(cl).DescribeGroups(ctx, f.groups...)
		for _, g := range described {
			if coordwait.NotReady(g.Err) {
				return g.Err
			}
		}
		return err
	})
	if len(f.groups) == 1 && coordwait.NotReady(err) {
		return Refusal("group "+f.groups[0], err, "")
	}
	return nil
}
