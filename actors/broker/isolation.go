package broker

import (
	"context"
	"fmt"
	"sync"

	"github.com/sluicehq/sluice/actors/controller"
)

// isolatedChecks is how many watchdog checks in a row must find the node cut off. One could fall
// into the moment in which the transport changes a path.
const isolatedChecks = 2

var errIsolated = fmt.Errorf("%w: this node reaches no majority of the cluster; use another node, or start those that are down", controller.ErrNoController)

// isolation knows whether this node has lost the controller and most other nodes. It cannot
// tell whether they are down or serve without it.
type isolation struct {
	cutOff func() bool

	mu     sync.Mutex
	checks int             // in a row that found it cut off
	ctx    context.Context // canceled exactly while checks >= isolatedChecks
	cancel context.CancelCauseFunc
}

func newIsolation(l *Leaders) *isolation {
	i := &isolation{cutOff: func() bool {
		return l.catalog.control.Load() != nil && l.cutOff(l.catalog.image()) && l.ControllerNode() < 0
	}}
	i.ctx, i.cancel = context.WithCancelCause(context.Background())
	return i
}

func (i *isolation) check() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.cutOff() {
		i.reset()
	} else if i.checks++; i.checks == isolatedChecks {
		i.cancel(errIsolated)
	}
}

func (i *isolation) reset() {
	if i.checks >= isolatedChecks {
		i.ctx, i.cancel = context.WithCancelCause(context.Background())
	}
	i.checks = 0
}

func (i *isolation) whileConnected() context.Context {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.checks > 0 && !i.cutOff() {
		i.reset() // clients need not wait for the next check
	}
	return i.ctx
}
