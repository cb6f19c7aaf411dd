package node

import (
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/fleet/edge"
)

// FleetNode is what serving edge hosts needs of the node.
func (h *agentHost) FleetNode() fleet.Node {
	return fleet.Node{
		Name: h.opt.Config.Name, Version: h.opt.Version, Log: h.opt.Log, Audit: h.kafka.security.audit, Peers: h.kafka.peers,
		Broker: h.cluster.clustered, Topic: h.topics.topic, CheckWrite: h.topics.checkWrite, Schema: h.kafka.schemas.registry.Relay,
		Current: func() bool {
			return h.cluster.currentMetadata() != nil && h.cluster.leased() && !h.cluster.Broker().Isolated()
		},
		CheckBatch: func(principal, topic string, b record.Batch, config *partition.Config) (time.Duration, error) {
			return h.kafka.served.Load().inside.CheckBatch(principal, topic, b, config)
		},
	}
}

// EdgeStore is where an edge host keeps its identity and its topologies.
func (b *base) EdgeStore() edge.Store { return b.store }
