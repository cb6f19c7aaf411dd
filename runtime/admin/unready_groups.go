package admin

import (
	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin/internal/clusterstate"
)

// UnreadyGroup is a streams group whose members have been unable to work for 15 s.
type UnreadyGroup struct {
	Group string `json:"group"`
	// Cause is missing_source_topics, incorrectly_partitioned_topics, missing_internal_topics or stale_topology.
	Cause string `json:"cause"`
	// Reason has the details and the next step.
	Reason string `json:"reason"`
}

// Warning is g among the Reasons of its coordinator.
func (g UnreadyGroup) Warning() Reason {
	return Reason{Part: clusterstate.GroupPath + groupLabel(g.Group), State: agent.Running, Reason: g.Reason}
}

var groupNotReady = desc("sluice_streams_group_not_ready", "1 for a streams group that has had this cause for 15 s: missing_source_topics, incorrectly_partitioned_topics, missing_internal_topics, stale_topology; reported by the group's coordinator.", "node", "group", "cause")

func (m meter) unreadyGroups(node string, groups []UnreadyGroup) {
	for _, g := range groups {
		m.gauge(groupNotReady, 1, node, groupLabel(g.Group), g.Cause)
	}
}
