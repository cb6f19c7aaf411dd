package node

import (
	"fmt"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/runtime/admin"
)

// fence is what keeps the cluster from acting. A node without a broker has no metadata, but may be a rehearsal.
func (m *membership) fence() lineage.Fence {
	if image := m.metadata(); image != nil && image.Fence().Set() {
		return image.Fence()
	}
	if m.rehearsal {
		return broker.RehearsalFence()
	}
	return lineage.Fence{}
}

// fenceError refuses a deployment under a fence.
func (m *membership) fenceError() error {
	if f := m.fence(); f.Set() {
		return fmt.Errorf("%w: no topology runs while %s", admin.ErrBadConfig, f)
	}
	return nil
}

// reportFence adds the fence to the node's health.
func (m *membership) reportFence(s *admin.Status) {
	switch f := m.fence(); {
	case f.RefusesWrites():
		s.Problems = append(s.Problems, admin.NodeProblem{Cause: health.ClusterFenced, Text: f.String(), Blocks: true})
	case f.Set():
		s.Warnings = append(s.Warnings, admin.Reason{Part: "node", State: agent.Running, Reason: f.String()})
	}
}
