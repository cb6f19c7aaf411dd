package broker

import (
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
)

// Named says of each node whether clients are told of it: this one, and the others
// that can be reached. Where this node cannot judge that, the metadata does: of nodes
// that it has yet to meet, which may take a second after its start, and of all when it is
// cut off itself. Clients that knew of no other would ask it for ever.
func (l *Leaders) Named(image *controller.Image) func(controller.Broker) bool {
	cut := l.cutOff(image)
	return func(at controller.Broker) bool {
		if current := l.env.AddressCurrent; current != nil && at.Node != l.env.Node() && !current(at) {
			return false
		}
		return l.Reachable(image, at.Node) || at.Up() && (cut || !l.met(at.Node))
	}
}

// Reachable says whether clients can be sent to a node.
func (l *Leaders) Reachable(image *controller.Image, node int32) bool {
	if node == l.env.Settings.Node {
		return true
	}
	at, ok := image.Broker(node)
	return ok && at.State != controller.Gone && l.reachable(node)
}

// cutOff says whether this node hears of so few others that it is rather itself
// that cannot be reached.
func (l *Leaders) cutOff(image *controller.Image) bool {
	up, heard := 0, 0
	for _, at := range image.Brokers {
		if !at.Up() {
			continue
		}
		up++
		if l.Reachable(image, at.Node) {
			heard++
		}
	}
	return 2*heard <= up && up > 1
}

// Absent returns the members that this node does not reach, and how many nodes it takes to elect a controller.
func (l *Leaders) Absent(image *controller.Image) (absent []controller.Broker, quorum int) {
	for _, at := range image.Brokers {
		if at.State != controller.Gone && !l.Reachable(image, at.Node) {
			absent = append(absent, at)
		}
	}
	return absent, len(l.catalog.metadata.Load().Status().Voters)/2 + 1
}

// met says whether another node could be reached at some time since this one runs.
func (l *Leaders) met(node int32) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	h := l.nodes[node]
	return h != nil && h.met
}

// stays says whether node is another one, which can be reached and does not leave too:
// where all stop together nobody waits for anybody.
func (l *Leaders) stays(image *controller.Image, node int32) bool {
	at, known := image.Broker(node)
	return known && at.State == controller.Alive && !at.Remove && node != l.env.Node() && l.reachable(node)
}

// HasSuccessor reports whether another node could take work over from this one.
func (l *Leaders) HasSuccessor() bool {
	image := l.catalog.image()
	return slices.ContainsFunc(image.Brokers, func(b controller.Broker) bool {
		return b.Node != l.env.Node() && (b.Live() || image.MayBeFallback(b)) && l.reachable(b.Node)
	})
}
