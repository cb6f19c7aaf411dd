package node

import (
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// newChaos returns the faults of the node and of its cluster. Without --allow-chaos they have no injectors.
func newChaos(env *environment, cluster *membership, running agentFinder, slowDisk *faults.SlowDisk) (*faults.Registry, *faults.Cluster) {
	r, allowed := faults.NewRegistry(env.Config.Name, env.Log), env.Config.AllowChaos
	if allowed {
		registerLocalFaults(r, env, cluster, running, slowDisk)
	}
	c := &faults.Cluster{Local: faults.NewNode(r, allowed)}
	c.Local.Records = storedRecords(cluster, slowDisk)
	if cluster.meeting == nil {
		c.Peers = peerhttp.New(peerhttp.Options{Members: cluster.members})
		return r, c
	}
	c.Peers = faults.OutOfBandPeers(env.Config.BrokerID(), cluster.meeting.transport.OutOfBand(), cluster.members)
	if allowed {
		cluster.meeting.network.Register(r, c.Peers.Find)
	}
	return r, c
}
