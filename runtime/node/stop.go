package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// Stop ends the node: sources first, then the sinks deliver what they can until
// ctx ends, then clients have their answers, then the tier gets the rest, then the store is closed.
func (n *Node) Stop(ctx context.Context) error {
	n.faults.Close() // a paused actor could not stop, nor a failing sink drain
	n.tiering.BeginDrain()
	unlock := n.refuseChanges()
	defer unlock()
	n.deadLetters.Close()
	n.background.stop()
	n.certs.Close()
	n.stopAgents(ctx)
	n.drainTier(ctx)
	n.recordOwner()
	b := n.Broker()
	closed := n.closeKafka(context.WithoutCancel(ctx))
	n.uploads.stop()
	if b != nil {
		b.Stop()
	}
	if n.meeting != nil {
		closed = errors.Join(closed, n.meeting.leave(context.WithoutCancel(ctx)))
	}
	n.tree.System().Shutdown()
	return errors.Join(closed, n.store.Close(), n.closeAudit())
}

// LeftBehind says which events Stop has lost with memory channels, or left staged for S3.
func (h *agentHost) LeftBehind() (err error) {
	agents, _ := h.running()
	for _, a := range agents {
		err = errors.Join(err, a.LeftBehind())
	}
	return err
}

// stopAgents ends agents, some of which are clients of this node. Others take over
// meanwhile, as one sink that cannot deliver uses up all of ctx.
func (h *agentHost) stopAgents(ctx context.Context) {
	agents, _ := h.running()
	var running sync.Map // by name
	for _, a := range agents {
		running.Store(a.Name(), a)
	}
	var wait sync.WaitGroup
	owner := task.Logged(h.opt.Log, "shutdown") // the store must still be closed
	wait.Go(task.Guard(owner, func() { h.cluster.handOver(ctx) }))
	wait.Go(task.Guard(owner, func() { h.cluster.release(ctx, &running) }))
	for _, a := range agents {
		wait.Go(task.Guard(owner, func() {
			a.Stop(ctx)
			running.Delete(a.Name())
			h.cluster.release(ctx, &running)
		}))
	}
	wait.Wait()
}

// How long a stopping node waits for others to lead what it led: at least handOverMin,
// however little time its sinks have.
const (
	handOverMin = 3 * time.Second
	handOverMax = 10 * time.Second
)

// handOver has other nodes lead what this one leads, so that clients hardly
// notice that it stops. What they do not take they elect leaders for.
func (m *membership) handOver(ctx context.Context) {
	b := m.withOthers()
	if b == nil {
		return
	}
	most := handOverMax
	if end, ok := ctx.Deadline(); ok && time.Until(end) < handOverMin {
		ctx, most = context.WithoutCancel(ctx), handOverMin
	}
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	if left, err := b.HandOver(ctx); err != nil {
		m.opt.Log.Warn("could not transfer all leadership before stopping", "partitions", left, "err", err)
	}
}

// release has other nodes run the agents that have stopped here, also when ctx is over: a
// sink may have used it up. What others are not told they find out when this node's lease
// has ended.
func (m *membership) release(ctx context.Context, running *sync.Map) {
	b := m.withOthers()
	if b == nil {
		return
	}
	err := b.Release(context.WithoutCancel(ctx), func(agent string) bool {
		_, runs := running.Load(agent)
		return runs
	})
	if err != nil {
		m.opt.Log.Warn("cannot release this node's agents; other nodes take them over when its lease expires", "err", err)
	}
}
