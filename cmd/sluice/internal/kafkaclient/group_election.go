package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/coordwait"
)

// electionMax is how long a list waits for a coordinator.
const electionMax = 2 * failoverMax

// listEveryGroup is ListGroups, repeated while a coordinator moves: no broker lists its groups then.
func listEveryGroup(ctx context.Context, cl *kgo.Client, states []string) (listed []ListedGroup, failed error) {
	list := func() error {
		listed, failed = ListGroups(ctx, cl, states...)
		return failed
	}
	for deadline := time.Now().Add(electionMax); ; {
		err := coordwait.ListWhole(ctx, cl, "__consumer_offsets", list)
		electing := errors.Is(err, coordwait.ErrNoCoordinator)
		if electing && time.Now().Before(deadline) && backoff.Sleep(ctx, relistEvery) {
			continue
		}
		if listed == nil { // the user need not be allowed to describe that topic
			_ = list()
		}
		if electing {
			failed = errors.Join(failed, fmt.Errorf("groups may be missing: %w; try again, or see sluice cluster health", err))
		}
		return listed, failed
	}
}
