package node

import "github.com/sluicehq/sluice/actors/controller"

// metadata returns the cluster's metadata, or nil while the node has no broker.
func (n *Node) metadata() *controller.Image {
	if b := n.Broker(); b != nil {
		return b.Controller().Image()
	}
	return nil
}
