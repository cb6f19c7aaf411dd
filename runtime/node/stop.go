package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/shutdown"
)

// Stop ends the node by the deadline of ctx, or within two seconds if that is nearer. Clients are
// served while the sinks deliver and the tier gets its backlog. The store is closed last, and in
// order however long that takes.
func (n *Node) Stop(ctx context.Context) error {
	n.Faults.Close() // a paused actor could not stop, nor a failing sink drain
	var tier shutdown.Tier
	if n.Kafka.Tiering != nil {
		tier = n.Kafka.Tiering
	}
	stopped, done := context.WithCancel(context.Background())
	defer done()
	steps := &stopSteps{
		env: n.env, cluster: n.Cluster, certs: n.Security.Certs, kafka: n.Kafka, controller: n.controller, agents: n.Agents,
		background: &n.background, forClients: &n.forClients, stopped: stopped,
	}
	shutdown.Run(ctx, n.env.Log, steps, tier)
	_ = n.Agents.LeftBehind() // waits for dead letters, which have no other copy
	n.Cluster.recordOwner()
	if b := n.Cluster.Broker(); b != nil {
		b.Stop()
	}
	closed := n.Cluster.leave(context.WithoutCancel(ctx))
	n.env.tree.System().Shutdown()
	return errors.Join(closed, n.env.store.Close(), n.Security.closeAudit())
}

// LeftBehind says which events Stop has lost with memory channels, or left staged for S3.
func (h *agentHost) LeftBehind() (err error) {
	agents, _ := h.running()
	for _, a := range agents {
		err = errors.Join(err, a.Report.LeftBehind())
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return errors.Join(err, h.lostByInterrupt)
}

// noteLoss reports what a deployment loses. It also counts against a stop that has interrupted it.
func (h *agentHost) noteLoss(topology string, loss error) {
	h.stops.Add(topology, loss)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.interrupted.Err() != nil {
		h.lostByInterrupt = errors.Join(h.lostByInterrupt, loss)
	}
}

// handOverMax is how long a stopping node waits for others to lead what it led.
const handOverMax = 10 * time.Second

// handOver has other nodes lead what this one leads, so that clients hardly
// notice that it stops. What they do not take they elect leaders for.
func (m *membership) handOver(ctx context.Context) {
	b := m.withOthers()
	if b == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handOverMax)
	defer cancel()
	defer context.AfterFunc(b.Watchdog.WhileConnected(), cancel)() // without a majority nobody is elected
	if left, err := b.Handover.HandOver(ctx); err != nil {
		m.env.Log.Warn("could not transfer all leadership before stopping", "partitions", left, "err", err)
	}
}

// release has other nodes run the agents that have stopped here. What others are not told they
// find out when this node's lease has ended.
func (m *membership) release(ctx context.Context, running *sync.Map) {
	b := m.withOthers()
	if b == nil {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(b.Watchdog.WhileConnected(), cancel)()
	err := b.Handover.Release(ctx, func(agent string) bool {
		_, runs := running.Load(agent)
		return runs
	})
	if err != nil {
		m.env.Log.Warn("cannot release this node's agents; other nodes take them over when its lease expires", "err", err)
	}
}
