package admin

import (
	"slices"

	"github.com/sluicehq/sluice/actors/agent"
)

// NodeProblem is something that keeps a running node from leading its partitions.
type NodeProblem struct {
	// Cause is slow_disk, actor_down, actor_crash_loop or damaged_replica.
	Cause string `json:"cause"`
	Text  string `json:"text"`
	// Blocks is true when the node is not ready for it.
	Blocks bool `json:"blocks"`
}

func (p NodeProblem) reason() Reason {
	return Reason{Part: "broker", State: agent.Backoff, Reason: p.Text, Blocks: p.Blocks}
}

var nodeUnhealthy = desc("sluice_node_unhealthy", "1 while this cause keeps the node from leading partitions: slow_disk, actor_down, actor_crash_loop, damaged_replica.", "node", "cause")

func (m meter) problems(node string, list []NodeProblem) {
	for _, cause := range []string{"slow_disk", "actor_down", "actor_crash_loop", "damaged_replica"} {
		m.gauge(nodeUnhealthy, truth(slices.ContainsFunc(list, func(p NodeProblem) bool { return p.Cause == cause })), node, cause)
	}
}
