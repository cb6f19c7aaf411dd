package node

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/task"
)

// Stop ends the node: sources first, then the sinks deliver what they can until
// ctx ends, then clients have their answers, then the store is closed.
func (n *Node) Stop(ctx context.Context) error {
	n.faults.Close() // a paused actor could not stop, nor a failing sink drain
	n.changing.Lock()
	defer n.changing.Unlock()
	n.mu.Lock()
	n.draining = true
	agents := make([]*agent.Agent, 0, len(n.agents))
	for _, a := range n.agents {
		agents = append(agents, a)
	}
	n.mu.Unlock()
	n.deadLetters.Close()
	n.afterRestore.stop()
	n.stopScrub()
	n.certs.Close()
	n.stopAgents(ctx, agents)
	n.recordOwner()
	b := n.Broker()
	closed := n.closeKafka(context.WithoutCancel(ctx))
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
func (n *Node) LeftBehind() (err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(n.agents)) {
		err = errors.Join(err, n.agents[name].LeftBehind())
	}
	return err
}

// stopAgents ends agents, some of which are clients of this node. Others take over
// meanwhile, as one sink that cannot deliver uses up all of ctx.
func (n *Node) stopAgents(ctx context.Context, agents []*agent.Agent) {
	var running sync.Map // by name
	for _, a := range agents {
		running.Store(a.Name(), a)
	}
	var wait sync.WaitGroup
	owner := task.Logged(n.opt.Log, "shutdown") // the store must still be closed
	wait.Go(task.Guard(owner, func() { n.handOver(ctx) }))
	wait.Go(task.Guard(owner, func() { n.release(ctx, &running) }))
	for _, a := range agents {
		wait.Go(task.Guard(owner, func() {
			a.Stop(ctx)
			running.Delete(a.Name())
			n.release(ctx, &running)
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
func (n *Node) handOver(ctx context.Context) {
	b := n.withOthers()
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
		n.opt.Log.Warn("could not transfer all leadership before stopping", "partitions", left, "err", err)
	}
}

// release has other nodes run the agents that have stopped here, also when ctx is over: a
// sink may have used it up. What others are not told they find out when this node's lease
// has ended.
func (n *Node) release(ctx context.Context, running *sync.Map) {
	b := n.withOthers()
	if b == nil {
		return
	}
	err := b.Release(context.WithoutCancel(ctx), func(agent string) bool {
		_, runs := running.Load(agent)
		return runs
	})
	if err != nil {
		n.opt.Log.Warn("cannot release this node's agents; other nodes take them over when its lease expires", "err", err)
	}
}

// withOthers is the broker of a node that serves with others; nil where it does not.
func (n *Node) withOthers() *broker.Broker {
	if n.meeting == nil || n.waiting.Load() != nil {
		return nil
	}
	return n.Broker()
}
