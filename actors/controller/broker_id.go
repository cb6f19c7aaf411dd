package controller

import (
	"strconv"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

// BrokerID is the id that clients and tools see for node. It is the node's number, except for
// the broker that was configured with id 0; see Broker.Zero.
func (i *Image) BrokerID(node int32) int32 {
	if node != brokerid.Zero {
		return node
	}
	if b, registered := i.Broker(node); registered && !b.Zero {
		return node
	}
	return 0
}

// ResourceOf is the owner of the configs of one node.
func (i *Image) ResourceOf(node int32) Resource {
	return Resource{BrokerResource, strconv.Itoa(int(i.BrokerID(node)))}
}
