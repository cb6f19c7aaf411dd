package node

import (
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// Chaos injects and heals the faults of the node's cluster.
func (n *Node) Chaos() *faults.Cluster { return n.chaos }

func newChaos(n *Node) *faults.Cluster {
	c := &faults.Cluster{Local: faults.NewNode(n.faults, n.opt.Config.AllowChaos)}
	c.Local.Records = storedRecords(n)
	registered := func() []peerhttp.Member { return members(n) }
	if n.meeting == nil {
		c.Peers = peerhttp.New(peerhttp.Options{Members: registered})
		return c
	}
	c.Peers = faults.OutOfBandPeers(n.opt.Config.BrokerID(), n.meeting.transport.OutOfBand(), registered)
	if n.opt.Config.AllowChaos {
		n.meeting.network.Register(n.faults, c.Peers.Find)
	}
	return c
}
