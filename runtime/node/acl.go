package node

import (
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/acl"
)

// metadata returns the cluster's metadata, or nil while the node has no broker.
func (n *Node) metadata() *controller.Image {
	if b := n.Broker(); b != nil {
		return b.Controller().Image()
	}
	return nil
}

// Authorizer returns what checks requests against the ACLs; nil if nothing does.
func (n *Node) Authorizer() *acl.Authorizer { return n.authorizer }
