package fleet

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
)

// Loops are the fleet's actors on a node or a host. Stop comes after the last Start.
type Loops []*supervise.Service

// Start runs work as an actor at the top of the tree.
func (l *Loops) Start(tree *supervise.Tree, name string, work func(*supervise.Run)) error {
	loop := supervise.NewService(name, work)
	*l = append(*l, loop)
	return loop.Start(tree, nil)
}

// Stop cancels all loops before it waits for any: one may be waiting for another.
func (l *Loops) Stop() {
	for _, loop := range *l {
		loop.Cancel()
	}
	for _, loop := range *l {
		loop.Stop()
	}
}

// Every returns work that calls pass after each interval. Only Stop cancels a pass, and a kill
// does not: the pass may be changing a deployment.
func Every(interval time.Duration, pass func(context.Context)) func(*supervise.Run) {
	return func(run *supervise.Run) {
		for backoff.Sleep(run.Ctx, interval) && run.Proceed() {
			pass(run.Lifetime)
		}
	}
}
