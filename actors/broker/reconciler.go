package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/ask"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
)

// reconciler is the state of one incarnation of broker/metadata-reconciler. Its passes
// are in follow.go.
type reconciler struct {
	*Broker
	in   *incarnation
	last *controller.Image // applied by the last full pass; nil before the first

	starts startPacer
}

// reconciledPrefixes are the paths of the actors that the reconciler starts and stops.
var reconciledPrefixes = []string{"broker/partition/", "broker/group/", "broker/txn/"}

// stopOrphans stops the partitions and coordinators that run but are not published: an
// interrupted pass had just started them, or was about to stop them. The next pass starts
// those that belong here again, and its sweep deletes the logs of the others.
func (r *reconciler) stopOrphans(ctx context.Context) error {
	for {
		orphans, err := r.orphans(ctx)
		if err != nil || len(orphans) == 0 {
			return err
		}
		for _, pid := range orphans {
			r.under.system.Root.Stop(pid)
		}
		for _, pid := range orphans {
			if err := r.env.Tree.AwaitGone(ctx, pid.Id); err != nil {
				return err
			}
		}
	}
}

func (r *reconciler) orphans(ctx context.Context) ([]*actor.PID, error) {
	ctx, cancel := context.WithTimeout(ctx, spawnMax)
	defer cancel()
	all, err := ask.For[children](ctx, r.under.system, r.under.broker, listChildren{})
	if err != nil {
		return nil, fmt.Errorf("list the broker's actors: %w", err)
	}
	published := map[string]bool{}
	r.replicas(func(ref partition.Ref) { published[ref.PID().Id] = true })
	for _, pid := range slices.Concat(r.groups.pids(), r.txns.pids()) {
		published[pid.Id] = true
	}
	return slices.DeleteFunc(all, func(pid *actor.PID) bool {
		return published[pid.Id] || !slices.ContainsFunc(reconciledPrefixes, func(p string) bool { return strings.HasPrefix(pid.Id, p) })
	}), nil
}

// listChildren asks the broker's actor for its children.
type listChildren struct{}

// children answers listChildren.
type children []*actor.PID
