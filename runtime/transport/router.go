package transport

import (
	"crypto/rand"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/transport/internal/paths"
)

// The sizes of pings on the bulk lane.
const (
	// pingBytes fills an Ethernet packet. If only larger ones are dropped, records stall the connection, and the pings with it.
	pingBytes = 2 << 10
	// jumboBytes fills a jumbo frame. A link must carry that before it is used.
	jumboBytes = 9 << 10
)

// router sends frames along the paths that its table chooses, and relays those of other nodes.
// A session has one path: a change may lose or reorder frames, so it ends the session, which
// tells those who wait. What is relayed counts against the window between its two ends.
type router struct {
	t         *Transport
	table     *paths.Table
	hops      atomic.Pointer[paths.Hops] // changed under Transport.mu
	busySince [lanes]atomic.Int64        // when the frame that is being delivered came; 0: there is none
}

func (r *router) now() time.Duration { return time.Duration(r.t.now()) }

// hop is the node that frames for node are sent to; 0: there is no path.
func (r *router) hop(node int32) int32 { return (*r.hops.Load())[node] }

// step chooses the paths; under Transport.mu.
func (r *router) step() {
	for lane := range r.busySince {
		if since := r.busySince[lane].Load(); since != 0 && r.t.now()-since > int64(beat) {
			r.table.Excuse(1<<lane, r.now())
		}
	}
	hops, changed := r.table.Step(r.now())
	if !changed {
		return
	}
	before := *r.hops.Swap(new(hops))
	for node, p := range *r.t.peers.Load() {
		switch {
		case hops[node] == before[node] || p.last.Load() == 0:
		case hops[node] == 0:
			r.t.lose(p, "heartbeats or large packets no longer pass both ways; check the network and its MTU")
		case hops[node] == node:
			r.t.lose(p, "returning to the direct link")
		default:
			r.t.lose(p, "changing to a relay")
		}
	}
	r.t.hasten()
}

// hear takes the links in a heartbeat, and reports whether there is a path to its sender.
func (r *router) hear(from trailer, g greeting) bool {
	if r.table.Hear(paths.Heartbeat{Node: from.from, Incarnation: from.incarnation, Links: readLinks(g.hears)}) {
		r.t.hasten()
	}
	return r.hop(from.from) != 0
}

// arrived notes a frame that came directly. Small frames say nothing of the bulk lane.
func (r *router) arrived(lane Lane, from trailer, size int) {
	var shown paths.Lanes
	if lane != Bulk || from.kind == ping || size >= jumboBytes {
		shown = 1 << lane
	}
	if r.table.Arrived(from.from, from.incarnation, shown, r.now()) {
		r.t.hasten()
	}
}

// ping tests the lanes that heartbeats do not.
func (r *router) ping(pings []paths.Ping) {
	t := r.t
	from := trailer{cluster: t.cluster.Load(), incarnation: t.o.Incarnation, from: t.o.Node, kind: ping}
	for _, p := range pings {
		size := pingBytes
		if p.Unproven {
			size = jumboBytes
		}
		size = min(size, t.carrier.frameMax()-trailerBytes)
		padded := append(record.GetBuffer(size + trailerBytes)[:0], padding[:size]...)
		t.out[Bulk].put(parcel{p.Node, from.append(padded), nil})
		t.out[Actors].put(parcel{p.Node, from.append(nil), nil})
	}
}

// padding is random, because the routes of an external NATS cluster may compress.
var padding = func() (b [jumboBytes]byte) {
	_, _ = rand.Read(b[:]) // it never fails
	return b
}()

// broadcast sends a heartbeat on every link, and through the relays.
func (r *router) broadcast(frame []byte) {
	for node, hop := range *r.hops.Load() {
		if hop != node {
			r.t.out[Control].put(parcel{node, slices.Clone(frame), nil})
		}
	}
	r.t.out[Control].put(parcel{0, frame, nil})
}

// route addresses a frame to the relay of its receiver, if that has one.
func (r *router) route(p parcel) parcel {
	hop := r.hop(p.to)
	if hop == 0 || hop == p.to {
		return p
	}
	if inner, _, _ := split(p.data); !inner.kind.relayable() {
		return p
	}
	relay := (*r.t.peers.Load())[hop] // its heartbeat has made it a peer
	return parcel{hop, r.t.stamp(relay, p.data, relayed, uint64(p.to)), p.pooled}
}

func (k kind) relayable() bool { return k != ping && k != relayed && k != outOfBand }

// relay passes on a frame for another node, or unwraps one for this node; under the lane's lock.
func (r *router) relay(lane Lane, outer trailer, frame []byte) {
	t := r.t
	if t.sender(outer) == nil {
		return
	}
	inner, payload, err := split(frame)
	to := (*t.peers.Load())[int32(outer.position)]
	switch {
	case err != nil:
		t.strange(err)
	case !inner.kind.relayable():
		t.strange(errMalformed)
	case outer.position == uint64(t.o.Node):
		t.dispatch(lane, inner, payload)
	case to != nil && to.heard(t):
		t.out[lane].put(parcel{to.node, t.stamp(to, frame, relayed, outer.position), nil})
	default:
		t.figures.unheard.Add(1)
	}
}

// Relayed reports whether node is reached through another one.
func (t *Transport) Relayed(node int32) bool {
	hop := t.router.hop(node)
	return hop != 0 && hop != node
}

// BrokenLinks describes each link that fails although the peer at its other end runs, by the peer's number.
func (t *Transport) BrokenLinks() (problems []string) {
	for _, p := range t.Peers() {
		fault := "is down"
		dropsLarge := t.router.table.DropsLarge(p.Node, t.router.now())
		if dropsLarge {
			fault = "drops large packets (check the MTU)"
		}
		if hop := t.router.hop(p.Node); p.Up && hop != 0 && hop != p.Node {
			relay := (*t.peers.Load())[hop]
			problems = append(problems, fmt.Sprintf("the network link to %s %s; %s relays its traffic", p.Name, fault, relay.name))
		} else if dropsLarge {
			problems = append(problems, fmt.Sprintf("the network link to %s %s", p.Name, fault))
		}
	}
	return problems
}

// A heartbeat lists its sender's links among the nodes that it hears, under ids that no node has.
// Id 0 says that they are listed. A node that is heard has a link
// that relays, unless an entry with its id negated gives the lanes on which it is received.

// appendLinks adds those entries to the nodes that are heard.
func appendLinks(hears []heard, links []paths.Link) []heard {
	exceptions := map[int32]paths.Lanes{}
	for _, h := range hears {
		exceptions[h.node] = 0
	}
	for _, link := range links {
		if _, isHeard := exceptions[link.Node]; isHeard && link.Relays {
			delete(exceptions, link.Node)
		} else {
			exceptions[link.Node] = link.Receives
		}
	}
	for node, receives := range exceptions {
		hears = append(hears, heard{node: -node, lanes: uint8(receives)})
	}
	return append(hears, heard{})
}

// readLinks is the reverse of appendLinks.
func readLinks(hears []heard) (links []paths.Link) {
	excepted := map[int32]bool{}
	for _, h := range hears {
		if h.node < 0 {
			excepted[-h.node] = true
			links = append(links, paths.Link{Node: -h.node, Receives: paths.Lanes(h.lanes)})
		}
	}
	for _, h := range hears {
		if h.node > 0 && h.lanes <= lanesOpen && !excepted[h.node] {
			links = append(links, paths.Link{Node: h.node, Receives: paths.All, Relays: true})
		}
	}
	return links
}
