package node

import (
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// chaosService injects faults. Without --allow-chaos it has no injectors.
type chaosService struct {
	faults *faults.Registry
	chaos  *faults.Cluster
}

func newChaosService(b *base, cluster *membership, host *agentHost, slowDisk *faults.SlowDisk) *chaosService {
	r, allowed := faults.NewRegistry(b.opt.Config.Name, b.opt.Log), b.opt.Config.AllowChaos
	if allowed {
		registerLocalFaults(r, host, slowDisk)
	}
	c := &faults.Cluster{Local: faults.NewNode(r, allowed)}
	c.Local.Records = storedRecords(cluster, slowDisk)
	if cluster.meeting == nil {
		c.Peers = peerhttp.New(peerhttp.Options{Members: cluster.members})
		return &chaosService{r, c}
	}
	c.Peers = faults.OutOfBandPeers(b.opt.Config.BrokerID(), cluster.meeting.transport.OutOfBand(), cluster.members)
	if allowed {
		cluster.meeting.network.Register(r, c.Peers.Find)
	}
	return &chaosService{r, c}
}

// Faults holds the faults that were injected into this node.
func (c *chaosService) Faults() *faults.Registry { return c.faults }

// Chaos injects and heals the faults of the node's cluster.
func (c *chaosService) Chaos() *faults.Cluster { return c.chaos }
