package adminserver

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/runtime/admin"
)

var nodeUnhealthy = desc("sluice_node_unhealthy", "1 while this cause keeps the node from doing its work: "+strings.Join(health.Causes, ", ")+".", "node", "cause")

func (m meter) problems(node string, list []admin.NodeProblem) {
	for _, cause := range health.Causes {
		m.gauge(nodeUnhealthy, truth(slices.ContainsFunc(list, func(p admin.NodeProblem) bool { return p.Cause == cause })), node, cause)
	}
}
