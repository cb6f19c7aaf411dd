package node

import (
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

// FleetNode is what serving edge hosts needs of the node.
func (n *Node) FleetNode() fleet.Node {
	return fleet.Node{
		Name: n.env.Config.Name, Version: n.env.Version, Log: n.env.Log, Audit: n.security.audit, Peers: n.kafka.peers, Tree: n.env.tree,
		Broker: n.cluster.clustered, Topic: n.agents.topics.topic, CheckWrite: n.agents.topics.checkWrite, Schema: n.kafka.schemas.registry.Relay,
		Current: func() bool {
			return n.cluster.currentMetadata() != nil && n.cluster.leased() && !n.cluster.Broker().Isolated()
		},
		CheckBatch: func(principal, topic string, b record.Batch, config *partition.Config) (time.Duration, error) {
			return n.kafka.served.Load().inside.CheckBatch(principal, topic, b, config)
		},
	}
}
