package controller

import (
	"slices"
)

// NoListeners is the Listeners of a node without a Kafka listener.
const NoListeners = "none"

// Stores reports whether b may get replicas. Clients could not reach those of a node without a
// Kafka listener, so it gets some only in a cluster that has no listener at all.
func (i *Image) Stores(b Broker) bool {
	return !b.ControllerOnly && (b.Listeners != NoListeners || !slices.ContainsFunc(i.Brokers, func(o Broker) bool {
		return o.Listeners != NoListeners && !o.ControllerOnly && o.State != Gone
	}))
}

// liveStores are the live nodes that may get replicas.
func (i *Image) liveStores() (nodes []int32) {
	for _, b := range i.Brokers {
		if b.Live() && i.Stores(b) && !i.Cordoned(b.Node) {
			nodes = append(nodes, b.Node)
		}
	}
	return nodes
}

// lastingStores are the nodes that may get replicas, now or once they are back or undrained.
func (i *Image) lastingStores() (nodes []int32) {
	for _, b := range i.Brokers {
		if b.State != Gone && !b.Remove && i.Stores(b) && !i.Cordoned(b.Node) {
			nodes = append(nodes, b.Node)
		}
	}
	return nodes
}
