package node

import (
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/actors/supervise"
)

// failedBrokerActor describes an actor that the whole broker depends on, such as its
// metadata reconciler, and that its supervisor no longer restarts; "" if there is none.
func (n *Node) failedBrokerActor() string {
	for _, p := range n.tree.Failing("broker") {
		if p.State == supervise.Failed && strings.Count(p.Path, "/") <= 1 {
			return fmt.Sprintf("%s failed too often (%s); see sluice actor inspect %[1]s, then restart the node", p.Path, p.Reason)
		}
	}
	return ""
}
