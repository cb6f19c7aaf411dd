package node

import (
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/runtime/config"
)

// A directory belongs to the name and the id with which it first ran, and its owner file stores them.
// They are checked against the settings before the store is opened, so no migration can change them.

// isCalled reports whether name is the owner's. Earlier releases had another default for broker 0.
func (o owner) isCalled(name string) bool {
	return o.Name == name || o.Name == brokerid.FormerName && name == brokerid.Name(brokerid.Zero)
}

// keepID leaves a standalone node its id 1 where its settings ask for 0: earlier releases gave
// it to --broker-id 0.
func (o owner) keepID(c *config.Node) {
	if o.ID == 1 && c.BrokerID() == brokerid.Zero && !c.Cluster.On() {
		c.Kafka.Node = 1
	}
}

// registeredOwner returns the broker that the metadata registers with a store, or the zero owner.
// Earlier releases let one store register as several nodes. Any of them will do, so wanted is preferred.
func registeredOwner(image *controller.Image, storeID string, wanted int32) (o owner) {
	for _, b := range image.Brokers {
		if b.Store == storeID && o.ID != wanted {
			o = owner{Name: b.Name, ID: b.Node}
		}
	}
	return o
}
