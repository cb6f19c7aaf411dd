package node

import (
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

// Details is what the cluster's overview needs of this node besides its Status.
func (n *Node) Details() admin.NodeDetails {
	d := admin.NodeDetails{AllowChaos: n.opt.Config.AllowChaos, OwnCluster: n.ownCluster, Agents: n.agentDefinitions()}
	if figures, err := n.store.Figures(); err == nil { // Status logs the error
		d.VolumeBytes = figures.Total
	}
	for _, p := range n.tree.Failing("broker") {
		d.FailingActors = append(d.FailingActors, actorNode(p))
	}
	return d
}

// BriefStatus is Status without topics and partitions, which are most of its cost.
func (n *Node) BriefStatus() admin.Status {
	s := n.served.Load()
	if s == nil {
		return n.statusWith(nil)
	}
	kafka := &admin.KafkaStatus{Cluster: n.ClusterID(), Broker: s.broker.Node(), Address: s.addr, MissingACLs: n.topics.access.missingACLs()}
	for _, server := range s.kafka {
		kafka.Connections += server.Figures().Connections
	}
	return n.statusWith(kafka)
}

// ownCluster says whether an agent with these bootstrap servers uses this node's cluster.
func (n *Node) ownCluster(servers string) bool {
	return n.Broker() != nil && (servers == "" || n.topics.Here(servers))
}

func (n *Node) agentDefinitions() (agents []topologies.Agent) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, t := range n.deployed {
		agents = append(agents, t.Agents...)
	}
	return agents
}
