package node

import (
	"fmt"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

// problemsOf are those that the watchdog of a node reports.
func problemsOf(b *broker.Broker, node int32) (list []admin.NodeProblem) {
	for _, p := range b.Problems(node) {
		text := topologies.Redact(p.Text) // it may quote a panic
		if p.More > 0 {
			text += fmt.Sprintf(" (and %d more)", p.More)
		}
		list = append(list, admin.NodeProblem{Cause: p.Cause, Text: text, Blocks: p.Unready})
	}
	return list
}
