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
		Name: n.env.Config.Name, Version: n.env.Version, Log: n.env.Log, Audit: n.Security.audit, Peers: n.Kafka.Peers, Tree: n.env.tree,
		Broker: n.Cluster.clustered, Topic: n.Agents.topics.topic, CheckWrite: n.Agents.topics.checkWrite, Schema: n.Kafka.schemas.registry.Relay,
		Current: func() bool {
			return n.Cluster.currentMetadata() != nil && n.Cluster.leased() && !n.Cluster.Broker().Watchdog.Isolated()
		},
		CheckBatch: func(principal, topic string, b record.Batch, config *partition.Config) (time.Duration, error) {
			return n.Kafka.served.Load().inside.CheckBatch(principal, topic, b, config)
		},
	}
}
