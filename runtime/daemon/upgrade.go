package daemon

import (
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/node"
)

// The same settings gave a node another name or id in earlier releases. Its owner file has stored those,
// and clients know them, so they stay.

// keepFormerName keeps the name that those releases gave the node with id 0.
func (d *Daemon) keepFormerName() {
	c := &d.o.Config
	if c.Name == brokerid.Name(brokerid.Zero) && node.OwnerName(c.Dir) == brokerid.FormerName {
		c.Name = brokerid.FormerName
	}
}

// keepDefaultID keeps id 1 for a store of the releases that did not read Debezium's variables.
func (d *Daemon) keepDefaultID() {
	c, from := &d.o.Config, d.origin("broker-id")
	if from != "BROKER_ID" && from != "NODE_ID" || c.BrokerID() == 1 || c.Cluster.On() || node.StandaloneID(c.Dir) != 1 {
		return
	}
	d.out.warn("warning: %s has no effect: the data directory belongs to broker 1", from)
	c.Kafka.Node = 1
	if d.origin("node") == from {
		c.Name = config.Default().Name
	}
}
