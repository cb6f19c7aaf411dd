package controller

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

// drainOrder is what the metadata stores of an operator's drain of a node.
//
// A drained node that answers is Draining, unless it is a fallback. Then it is Alive, so that
// every decision gives it leaders and agents as to any other.
type drainOrder struct {
	// incarnation is the process that was last drained, or that stops; "" is unknown, until the node restarts.
	incarnation string
	// fallback is set while the node has restarted since, and another drain has nowhere else to go.
	fallback bool
}

func drainOf(node int32) Resource { return Resource{drainResource, strconv.Itoa(int(node))} }

// orderFor drains the process that b has now.
func orderFor(b Broker) drainOrder {
	return drainOrder{incarnation: strconv.FormatUint(b.Incarnation, 10)}
}

func (i *Image) drainOrder(node int32) drainOrder {
	values := i.configs[drainOf(node)]
	return drainOrder{incarnation: values["incarnation"], fallback: values["fallback"] == "true"}
}

// Drained reports whether an operator has drained node, and not ended that.
func (i *Image) Drained(node int32) bool { return i.configs[drainOf(node)] != nil }

// MayBeFallback reports whether b is drained, and is not known to run the process that was drained.
func (i *Image) MayBeFallback(b Broker) bool {
	return i.Drained(b.Node) && b.Up() && !b.Remove && i.drainOrder(b.Node) != orderFor(b)
}

// IsFallback reports whether b is drained, but works as usual because it is NeededAsFallback.
func (i *Image) IsFallback(b Broker) bool { return b.State == Alive && i.drainOrder(b.Node).fallback }

// ShownState is the state of b as operators see it: a fallback is still drained.
func (i *Image) ShownState(b Broker) State {
	if i.IsFallback(b) {
		return Draining
	}
	return b.State
}

// NeededAsFallback reports whether some work of the drained node b has no undrained node to go to:
// a partition that it shares with another drained node, or all work of its role.
func (i *Image) NeededAsFallback(b Broker) bool {
	undrained, draining := map[int32]bool{}, map[int32]bool{}
	for _, other := range i.Brokers {
		switch {
		case other.Node == b.Node || other.ControllerOnly != b.ControllerOnly:
		case other.State == Draining || i.Drained(other.Node):
			draining[other.Node] = true
		case other.State == Alive:
			undrained[other.Node] = true
		}
	}
	if len(undrained) == 0 {
		return true
	}
	for _, t := range i.sorted {
		for n := range t.Partitions {
			replicas := t.Partitions[n].Replicas
			if slices.Contains(replicas, b.Node) && anyIn(replicas, draining) && !anyIn(replicas, undrained) {
				return true
			}
		}
	}
	return false
}

func anyIn(nodes []int32, set map[int32]bool) bool {
	return slices.ContainsFunc(nodes, func(node int32) bool { return set[node] })
}

// checkDrains names the drains that leave too few nodes, besides the leaving one, for so many
// replicas. The operator may have forgotten them, and should not lower a replication factor instead.
func checkDrains(i *Image, replicas int, leaving int32) error {
	var drained []string
	usable := 0
	for _, b := range i.Brokers {
		switch {
		case b.Node == leaving || b.Remove || !i.Stores(b):
		case b.Live():
			usable++
		case b.Up() && i.Drained(b.Node):
			drained = append(drained, brokerid.Text(b.Node))
		}
	}
	if usable >= replicas || len(drained) == 0 {
		return nil
	}
	return refuse(kerr.InvalidReplicationFactor, "too few nodes can take replicas (%d of %d; drained: %s): first run sluice cluster drain %s --off",
		usable, replicas, listed(drained), drained[0])
}

// stateWhenUp is the state of b while it answers and is not stopping.
func (i *Image) stateWhenUp(b Broker) State {
	if b.Remove || i.Drained(b.Node) && !i.drainOrder(b.Node).fallback {
		return Draining
	}
	return Alive
}

func (m *machine) setDrain(node int32, order drainOrder) {
	if m.now().drainOrder(node) != order {
		values := map[string]string{"drained": "true", "incarnation": order.incarnation, "fallback": strconv.FormatBool(order.fallback)}
		m.stage(change{Configs: &configsSet{Resource: drainOf(node), Values: values}})
	}
}

func (m *machine) endDrain(node int32) {
	if m.now().Drained(node) {
		m.stage(change{Configs: &configsSet{Resource: drainOf(node)}})
	}
}

// reviewDrains makes fallbacks of the restarted nodes that are needed, and drains the others again.
// Where an order contradicts its node's state, the state holds.
func (m *machine) reviewDrains() {
	for _, b := range m.now().Brokers {
		switch order := m.now().drainOrder(b.Node); {
		case b.State == Gone || b.State == Alive && !order.fallback:
			m.endDrain(b.Node)
		case b.State == Draining && order.fallback:
			m.setDrain(b.Node, orderFor(b))
		case order.incarnation != "" && m.now().MayBeFallback(b):
			m.reviewFallback(b, order)
		}
	}
}

func (m *machine) reviewFallback(b Broker, order drainOrder) {
	order.fallback = m.now().NeededAsFallback(b)
	m.setDrain(b.Node, order)
	if state := m.now().stateWhenUp(b); state != b.State {
		b.State = state
		m.stage(change{Broker: &b})
	}
}
