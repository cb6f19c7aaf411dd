package transport

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// Departure is how the session with a peer ended.
type Departure int

// The departures.
const (
	// UnknownDeparture is that of a peer that is up, was never up, or fell silent behind an external NATS server.
	UnknownDeparture Departure = iota
	// Exited means that the peer announced its shutdown, or that its connections were closed.
	Exited
	// TimedOut means that its heartbeats stopped on open connections, or behind a relay: it is frozen, or the network has failed.
	TimedOut
)

// departures has the Departure of each peer that is down. Only the watchers' goroutine writes it.
type departures struct{ byNode sync.Map }

// Departure says how a peer that is down was lost.
func (t *Transport) Departure(node int32) Departure {
	stored, _ := t.departures.byNode.Load(node)
	d, _ := stored.(Departure)
	return d
}

// noteDeparture is called under mu. The NATS server is asked without that lock, and long before
// its pings close a silent route.
func (t *Transport) noteDeparture(p *peer) {
	leaving, relayed := p.leaving, p.relayed
	t.news.put(func() {
		d := UnknownDeparture
		switch w := t.embedded(); {
		case leaving:
			d = Exited
		case w == nil:
		case relayed || len(routesByNode(w.server)[p.node]) > 0:
			d = TimedOut
		default:
			d = Exited
		}
		t.departures.byNode.Store(p.node, d)
	})
}

func (t *Transport) forgetDeparture(node int32) {
	t.news.put(func() { t.departures.byNode.Delete(node) })
}

// foreignMax bounds how many nodes of other clusters are remembered.
const foreignMax = 64

// Foreign is a node that this one hears and refuses, because it is of another cluster.
type Foreign struct {
	Name, Cluster string
	Since         time.Time // heard without a break from then on
	last          time.Time
}

type foreigners struct {
	mu    sync.Mutex
	nodes map[int32]Foreign
}

func (f *foreigners) heard(node int32, g greeting) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.expire()
	is, known := f.nodes[node]
	if !known && len(f.nodes) >= foreignMax {
		return
	}
	if !known || is.Cluster != g.cluster {
		is = Foreign{Name: g.name, Cluster: g.cluster, Since: time.Now()}
	}
	is.last = time.Now()
	if f.nodes == nil {
		f.nodes = map[int32]Foreign{}
	}
	f.nodes[node] = is
}

func (f *foreigners) expire() {
	maps.DeleteFunc(f.nodes, func(_ int32, is Foreign) bool { return time.Since(is.last) > 2*silence })
}

// Foreign lists the nodes of other clusters that are heard now, by name.
func (t *Transport) Foreign() []Foreign {
	f := &t.foreigners
	f.mu.Lock()
	defer f.mu.Unlock()
	f.expire()
	return slices.SortedFunc(maps.Values(f.nodes), func(a, b Foreign) int { return strings.Compare(a.Name, b.Name) })
}

// InCluster lists the nodes that have said that they are in a cluster: in this node's, if it has one.
func (t *Transport) InCluster() []int32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.founded)
}
