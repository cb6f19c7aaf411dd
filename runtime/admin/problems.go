package admin

import "github.com/sluicehq/sluice/actors/agent"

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

var nodeUnhealthy = desc("sluice_node_unhealthy", "1 for each cause that keeps the node from leading partitions: slow_disk, actor_down, actor_crash_loop, damaged_replica. Absent while there is none.", "node", "cause")

func (m meter) problems(node string, list []NodeProblem) {
	seen := map[string]bool{}
	for _, p := range list {
		if !seen[p.Cause] {
			seen[p.Cause] = true
			m.gauge(nodeUnhealthy, 1, node, p.Cause)
		}
	}
}
