package node

import (
	"fmt"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

// splits returns the readers of t that split a topic with another topology on this node.
func (h *agentHost) splits(t *topologies.Topology) (all []topologies.Split) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(h.deployed)) {
		if name != t.Name {
			all = append(all, t.SplitsWith(h.deployed[name])...)
		}
	}
	return all
}

// checkSplits refuses a new reader that would take partitions from another topology. One that has
// run before only gets a warning in p: a refusal would keep its node from starting.
func (h *agentHost) checkSplits(p topologies.Plan, t agent.Identified) error {
	for _, s := range h.splits(t.Topology) {
		if !t.HasRun(s.ReaderPath()) {
			return fmt.Errorf("%w: %s; %s", admin.ErrBadConfig, s, topologies.SplitRemedy)
		}
		addWarning(p, s.ReaderPath(), s.String()+"; "+topologies.SplitRemedy)
	}
	return nil
}
