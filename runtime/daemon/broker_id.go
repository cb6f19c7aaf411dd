package daemon

import (
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/node"
)

// settleIDZero applies --broker-id 0, and keeps the name that an earlier release gave the node with that id.
func (d *Daemon) settleIDZero() {
	c := &d.o.Config
	// The flag's 0 also means "from the name", which wins where a name is given that ends in a number.
	from := d.origin("broker-id")
	number, numbered := config.NumberOf(c.Name)
	nameWins := numbered && number != brokerid.Zero && d.origin("node") != "default"
	if c.Kafka.Node == 0 && from != "" && from != "default" && !nameWins {
		c.Kafka.Node = brokerid.Zero
	}
	if c.Name == brokerid.Name(brokerid.Zero) && node.OwnerName(c.Dir) == brokerid.FormerName {
		c.Name = brokerid.FormerName
	}
}
