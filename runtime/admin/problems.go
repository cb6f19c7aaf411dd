package admin

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/agent"
)

// NodeProblem is something that keeps a running node from doing its work.
type NodeProblem struct {
	// Cause is slow_disk, slow_data_disk, offline_disk, actor_down, actor_crash_loop, stalled, damaged_replica, damaged_store, cluster_fenced, broken_link or other_cluster.
	Cause string `json:"cause"`
	Text  string `json:"text"`
	// Blocks is true when the node is not ready for it.
	Blocks bool `json:"blocks"`
	// Actor is the path of the actor that has the problem, and Subject what its stalled work is for, such as link/east.
	Actor   string `json:"actor,omitempty"`
	Subject string `json:"subject,omitempty"`
	// Background is true for a broker's stalled work that no client or replica waits for, such as compaction, and for an offline disk.
	Background bool `json:"background,omitempty"`
	// NeedsRestart is true if a restart of the node would help. It fails /livez.
	NeedsRestart bool `json:"needsRestart,omitempty"`
}

func (p NodeProblem) reason() Reason {
	part := cmp.Or(p.Subject, p.Actor)
	if part == "" || strings.HasPrefix(part, "broker/") {
		part = "broker"
	}
	return Reason{Part: part, State: agent.Backoff, Reason: p.Text, Blocks: p.Blocks, Unhealthy: true}
}

func (p NodeProblem) ofAgent() bool { return strings.HasPrefix(p.Actor, "agent/") }

// appendNodeProblems adds the problems that are not of an agent to reasons.
func (s Status) appendNodeProblems(reasons []Reason) []Reason {
	if s.Failed != "" {
		reasons = append(reasons, Reason{Part: "broker", State: agent.Failed, Reason: s.Failed, Blocks: true, Unhealthy: true})
	}
	for _, p := range s.Problems {
		if !p.ofAgent() && p.Text != s.Failed {
			reasons = append(reasons, p.reason())
		}
	}
	return reasons
}

// appendAgentProblems adds the others. A component that is down has a reason already.
func (s Status) appendAgentProblems(reasons []Reason) []Reason {
	for _, p := range s.Problems {
		if !p.ofAgent() {
			continue
		}
		if i := slices.IndexFunc(reasons, func(r Reason) bool { return r.Part == p.Actor }); i >= 0 && p.Cause == "actor_down" {
			reasons[i].Unhealthy = true
		} else {
			reasons = append(reasons, p.reason())
		}
	}
	return reasons
}

var nodeUnhealthy = desc("sluice_node_unhealthy", "1 while this cause keeps the node from doing its work: slow_disk, slow_data_disk, offline_disk, actor_down, actor_crash_loop, stalled, damaged_replica, damaged_store, cluster_fenced, broken_link, other_cluster.", "node", "cause")

func (m meter) problems(node string, list []NodeProblem) {
	for _, cause := range []string{"slow_disk", "slow_data_disk", "offline_disk", "actor_down", "actor_crash_loop", "stalled", "damaged_replica", "damaged_store", CauseFenced, "broken_link", "other_cluster"} {
		m.gauge(nodeUnhealthy, truth(slices.ContainsFunc(list, func(p NodeProblem) bool { return p.Cause == cause })), node, cause)
	}
}
