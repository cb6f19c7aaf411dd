package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/registry/declared"
	"github.com/sluicehq/sluice/topologies"
)

// localTopology is one that was given to this node, not to its cluster. A fence suspends it.
// The cluster's topologies follow the fence through Shares and Yield.
type localTopology struct {
	*topologies.Topology
	suspended bool
	err       error // why it has not resumed
}

// resumeRetry is how soon a topology is tried again that did not start after a fence.
const resumeRetry = 5 * time.Second

func (h *agentHost) setLocal(t localTopology) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.local[t.Name] = t
}

// suspend stops what runs under the name of t, and keeps t for when the fence is lifted.
// Its caller holds h.changing.
func (h *agentHost) suspend(ctx context.Context, t *topologies.Topology) {
	ctx, cancel := context.WithTimeout(ctx, stopMax)
	defer cancel()
	if old, _ := h.topology(t.Name); old != nil {
		task.Parallel(old.Agents, func(_ int, a topologies.Agent) { h.remove(ctx, a.Name) })
	}
	h.runs(&topologies.Topology{Name: t.Name})
	h.setLocal(localTopology{Topology: t, suspended: true})
	h.env.Log.Warn("topology does not run while the cluster is fenced", "topology", t.Name, "why", h.cluster.fence().Why)
}

// applyFence suspends or resumes the local topologies, and reports whether one failed to start.
func (h *agentHost) applyFence(ctx context.Context) (failed bool) {
	h.changing.Lock()
	defer h.changing.Unlock()
	for _, t := range maps.Clone(h.local) {
		switch fenced := h.cluster.fence().Set(); {
		case h.stopping() || fenced == t.suspended:
		case fenced:
			h.suspend(ctx, t.Topology)
		default:
			bounded, cancel := context.WithTimeout(ctx, topicsMax)
			_, t.err = h.deployLocal(declared.AtStartup(bounded), t.Topology)
			cancel()
			if t.err != nil {
				h.setLocal(t)
				failed = true
			}
		}
	}
	return failed
}

// followFence calls applyFence after each change of the metadata. stop does not wait for it,
// since Stop holds h.changing; a later call finds the node draining.
func (h *agentHost) followFence() (stop func()) {
	b := h.cluster.Broker()
	if b == nil {
		return nil
	}
	changed := make(chan struct{}, 1)
	unwatch := b.Catalog.Controller().Watch(func(*controller.Image) { task.Notify(changed) })
	ctx, cancel := context.WithCancel(context.Background())
	task.Keep(ctx.Done(), task.Logged(h.env.Log, "fence watcher"), func() {
		for ctx.Err() == nil {
			var retry <-chan time.Time
			if h.applyFence(ctx) {
				retry = time.After(resumeRetry)
			}
			select {
			case <-changed:
			case <-retry:
			case <-ctx.Done():
			}
		}
	})
	return func() {
		unwatch()
		cancel()
	}
}

// notResumed names the local topologies that do not run although the fence is lifted.
func (h *agentHost) notResumed() (reasons []admin.Reason) {
	if h.cluster.fence().Set() {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(h.local)) {
		switch t := h.local[name]; {
		case t.err != nil:
			reasons = append(reasons, admin.Reason{Part: "topology/" + name, State: agent.Failed, Reason: "not running: " + topologies.Redact(t.err.Error()), Blocks: true})
		case t.suspended:
			reasons = append(reasons, admin.Reason{Part: "topology/" + name, State: agent.Starting, Reason: "starting", Blocks: true})
		}
	}
	return reasons
}
