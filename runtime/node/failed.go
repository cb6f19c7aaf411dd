package node

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/supervise"
)

// failedBrokerActor describes an actor that the whole node depends on, such as the broker's
// metadata reconciler or the audit writer, and that its supervisor no longer restarts; "" if there is none.
func (n *Node) failedBrokerActor() string {
	for _, p := range slices.Concat(n.tree.Failing("broker"), n.tree.Failing("watchdog"), n.tree.Failing("deploy-reconciler"), n.tree.Failing("audit-writer"), n.tree.Failing("scrub")) {
		if p.State == supervise.Failed && strings.Count(p.Path, "/") <= 1 {
			return fmt.Sprintf("%s failed too often (%s); see sluice actor inspect %[1]s, then restart the node", p.Path, p.Reason)
		}
	}
	return ""
}
