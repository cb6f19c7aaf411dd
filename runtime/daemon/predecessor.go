package daemon

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/predecessor"
	"github.com/sluicehq/sluice/runtime/node"
)

// awaitPredecessor comes before the daemon binds or registers anything.
func (d *Daemon) awaitPredecessor(ctx context.Context) error {
	err := predecessor.Await(ctx, d.o.Config.Dir, d.o.Config.Drain, func(pid int, left time.Duration) {
		d.out.warn("waiting: the previous process (pid %d) is stopping; at most %s more", pid, left)
		d.extendStart(left)
	})
	if err != nil && ctx.Err() != nil {
		d.out.say("stopping before the node was ready")
	}
	return err
}

// bind calls listen, which binds addr. It waits for a stopping process with another store,
// which keeps its ports to report its drain.
func (d *Daemon) bind(ctx context.Context, addr string, listen func() error) error {
	err := predecessor.Bind(ctx, addr, listen, d.o.Config.Drain, func(left time.Duration) {
		d.out.warn("waiting: the process that has %s is stopping; at most %s more", addr, left)
		d.extendStart(left)
	})
	if err == nil {
		d.stopNotice.AddPort(addr)
	}
	return err
}

// extendStart keeps systemd from ending a start that waits.
func (d *Daemon) extendStart(left time.Duration) {
	if d.o.Standalone {
		notifySystemd(fmt.Sprint("EXTEND_TIMEOUT_USEC=", (left + closeAllowance).Microseconds()))
	}
}

// openNode announces a stop that is asked for meanwhile, since a recovery cannot be interrupted.
func (d *Daemon) openNode(ctx context.Context, options node.Options) (err error) {
	d.stopNotice.Dir = d.o.Config.Dir
	defer context.AfterFunc(ctx, task.Guard(task.Logged(d.o.Log, "shutdown"), func() { d.announceStop(ctx) }))()
	if d.node, err = node.Open(options); err != nil {
		d.stopNotice.Withdraw()
	}
	return err
}

// announceStop makes the next start wait. It does not block, so a slow disk cannot delay the drain.
func (d *Daemon) announceStop(ctx context.Context) {
	deadline, _ := ctx.Deadline()
	task.Go(task.Logged(d.o.Log, "shutdown"), func() { d.stopNotice.Post(deadline) })
}
