package node

import (
	"net"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// Peers carries admin API requests between this node and the others.
func (n *Node) Peers() *peerhttp.Network { return n.peers }

func newPeers(n *Node) *peerhttp.Network {
	return peerhttp.New(peerhttp.Options{
		Members: func() []peerhttp.Member { return members(n) },
		// Only a node with a broker has other members, and by then it has a tunnel.
		Join: func(conn net.Conn, to int32) {
			n.topics.access.tunnel.Join(conn, to, func() []byte { return []byte(peerhttp.Greeting) })
		},
	})
}

// members are the nodes in the metadata, and this one even before it has registered.
func members(n *Node) []peerhttp.Member {
	self := peerhttp.Member{ID: n.opt.Config.BrokerID(), Name: n.opt.Config.Name, Self: true, Up: true}
	b := n.Broker()
	if b == nil || n.meeting == nil {
		return []peerhttp.Member{self}
	}
	var list []peerhttp.Member
	registered := false
	image := b.Controller().Image()
	for _, m := range image.Brokers {
		switch {
		case m.Node == self.ID:
			list, registered = append(list, self), true
		case m.State != controller.Gone:
			list = append(list, peerhttp.Member{ID: m.Node, Name: nameOf(m), Up: b.Reachable(image, m.Node)})
		}
	}
	if !registered {
		list = append(list, self)
	}
	return list
}
