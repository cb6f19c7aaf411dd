package adminserver

import (
	"slices"

	"github.com/sluicehq/sluice/runtime/admin"
)

var nodeUnhealthy = desc("sluice_node_unhealthy", "1 while this cause keeps the node from doing its work: slow_disk, slow_data_disk, offline_disk, actor_down, actor_crash_loop, stalled, damaged_replica, damaged_store, cluster_fenced, broken_link, other_cluster.", "node", "cause")

func (m meter) problems(node string, list []admin.NodeProblem) {
	for _, cause := range []string{"slow_disk", "slow_data_disk", "offline_disk", "actor_down", "actor_crash_loop", "stalled", "damaged_replica", "damaged_store", admin.CauseFenced, "broken_link", "other_cluster"} {
		m.gauge(nodeUnhealthy, truth(slices.ContainsFunc(list, func(p admin.NodeProblem) bool { return p.Cause == cause })), node, cause)
	}
}
