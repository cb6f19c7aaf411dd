package node

import (
	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/dlq"
)

// DeadLetters is the node's dead-letter queues, for the admin API.
func (n *Node) DeadLetters() *dlq.Service { return n.deadLetters }

// deadLetterWarnings names the queues that are full or unreadable. They do not make the node
// unready; a component that one holds up does.
func deadLetterWarnings(queues []admin.DeadLetterQueue) (reasons []admin.Reason) {
	for _, q := range queues {
		if problem := q.Problem(); problem != "" {
			reasons = append(reasons, admin.Reason{Part: "agent/" + q.Agent + "/" + q.Category + "/" + q.Component, State: agent.Running, Reason: problem})
		}
	}
	return reasons
}
