package controller

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/persistence/record"
)

// Broker is a node in its Kafka role.
type Broker struct {
	Node int32  `json:"node"`           // from 1
	Name string `json:"name,omitempty"` // as people call it: n1
	Host string `json:"host"`           // as clients reach it
	Port int32  `json:"port"`
	Rack string `json:"rack,omitempty"` // "" is none
	// Listeners are further ways to reach it, by name: "outside=HOST:PORT", with
	// commas between them. Clients that came by one of them are told that one.
	Listeners string `json:"listeners,omitempty"`
	// Store is the id of its data directory, and Since the offset of the
	// metadata at which the node came with it. A node whose directory was lost
	// comes back with another.
	Store string        `json:"store,omitempty"`
	Since record.Offset `json:"since,omitempty"`
	// Incarnation tells a process of the node from an earlier one: it only grows.
	Incarnation uint64 `json:"incarnation,omitempty"`
	// Sequence is a commit sequence that its store has reached. A store that
	// opens below it is an old copy.
	Sequence uint64 `json:"sequence,omitempty"`
	State    State  `json:"state,omitempty"`
	// Remove says that all replicas leave the node, and then the node itself.
	Remove bool `json:"remove,omitempty"`
	// Abandon says that agents leave it at once, also those that hold events on its
	// disk.
	Abandon bool `json:"abandon,omitempty"`
	// ControllerOnly says that the node serves no clients, and so gets no replicas or agents.
	ControllerOnly bool `json:"controllerOnly,omitempty"`
	// Zero says that the node's broker id is 0 rather than its number. The node's first
	// registration decides it, so that an id never changes under clients and scripts.
	Zero bool `json:"zero,omitempty"`
}

// Live says whether new replicas and agents may go to the node.
func (b Broker) Live() bool { return b.State == Alive && !b.Remove && !b.ControllerOnly }

// Up says whether the node answers: it is alive, or about to leave in order.
func (b Broker) Up() bool { return b.State == Alive || b.State == Draining }

// State is how the cluster sees a node. It changes when a change lasts.
type State int8

// The states.
const (
	Alive    State = iota
	Draining       // it hands over what it leads, and gets nothing new
	Fenced         // it has not been heard of for a while
	Gone           // it was removed; nothing is on it any more
)

var states = []string{"alive", "draining", "fenced", "gone"}

func (s State) String() string { return states[s] }

// MarshalText is String.
func (s State) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText reads what MarshalText wrote.
func (s *State) UnmarshalText(text []byte) error {
	for n, name := range states {
		if name == string(text) {
			*s = State(n)
			return nil
		}
	}
	return fmt.Errorf("unknown node state %q", text)
}

// By is the image as clients are told it that came by a listener: with the
// addresses that nodes have there. Where one has none its usual address stays.
func (i *Image) By(listener string) *Image {
	if listener == "" {
		return i
	}
	by := *i
	by.Brokers = slices.Clone(i.Brokers)
	for n := range by.Brokers {
		b := &by.Brokers[n]
		for one := range strings.SplitSeq(b.Listeners, ",") {
			name, addr, _ := strings.Cut(one, "=")
			host, text, err := net.SplitHostPort(addr)
			port, err2 := strconv.ParseUint(text, 10, 16)
			if name == listener && err == nil && err2 == nil {
				b.Host, b.Port = host, int32(port)
			}
		}
	}
	return &by
}

// Predecessor is how a node was registered before its current incarnation; zero if it was not, or that
// is unknown.
func (i *Image) Predecessor(node int32) Broker { return i.predecessors[node] }

// Live are the nodes that replicas and agents may go to, in their order.
func (i *Image) Live() []int32 {
	var list []int32
	for _, b := range i.Brokers {
		if b.Live() {
			list = append(list, b.Node)
		}
	}
	return list
}

// Preferred is who should lead p: the first of its replicas that is up and does
// not leave; else the first that is up. -1: nobody is.
func (i *Image) Preferred(p *Partition) int32 {
	up := int32(-1)
	for _, node := range p.Replicas {
		b, ok := i.Broker(node)
		switch {
		case ok && b.Live():
			return node
		case ok && b.Up() && up < 0:
			up = node
		}
	}
	return up
}

// Load is what the metadata has on one node.
type Load struct {
	Replicas int // replicas, those on their way to it included
	Leaders  int // partitions that it leads by preference
	Leaving  int // replicas that are on their way to other nodes
	Agents   int // instances of agents
}

// Load counts what is on each node.
func (i *Image) Load() map[int32]Load {
	loads := map[int32]Load{}
	add := func(node int32, count func(*Load)) {
		l := loads[node]
		count(&l)
		loads[node] = l
	}
	for _, b := range i.Brokers {
		loads[b.Node] = Load{}
	}
	for _, t := range i.sorted {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			for _, node := range p.Nodes() {
				add(node, func(l *Load) { l.Replicas++ })
				if p.Target != nil && !slices.Contains(p.Target, node) {
					add(node, func(l *Load) { l.Leaving++ })
				}
			}
			add(p.Leader, func(l *Load) { l.Leaders++ })
		}
	}
	for _, a := range i.assigned {
		add(a.Node, func(l *Load) { l.Agents++ })
	}
	return loads
}

// union is a, and behind it what b has besides.
func union(a, b []int32) []int32 {
	list := a[:len(a):len(a)]
	for _, n := range b {
		if !slices.Contains(a, n) {
			list = append(list, n)
		}
	}
	return list
}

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
