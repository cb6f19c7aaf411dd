// Package paths decides how a node reaches each peer: directly, through one other node, or not
// at all. It has no clock and no goroutine. Times count from any fixed moment, and are above 0.
package paths

import (
	"maps"
	"sync"
	"time"
)

const (
	// Silence is how long a link may carry nothing at all.
	Silence = time.Second
	// pingEvery is the time between pings.
	pingEvery = 700 * time.Millisecond
	// comingUpFor is how long a link that is coming up gets a ping with each heartbeat.
	comingUpFor = time.Second
	// laneTimeout is how long one lane may carry nothing while others do. It outlasts three lost pings
	// and a late one: with less, a network that loses 1 % of its frames ends an idle session every week.
	laneTimeout = 5 * pingEvery
	// relayAfter gives a node that has just started or returned time to connect directly.
	relayAfter = time.Second
	// directAfter is how long a link must work before its relay is left. It exceeds laneTimeout,
	// so that one lucky ping does not count.
	directAfter = 5 * time.Second
)

// Lanes is a set of the ordered streams between two nodes: bit n is transport.Lane n.
type Lanes uint8

// The lanes.
const (
	Control Lanes = 1 << iota
	Bulk
	Actors
	All = Control | Bulk | Actors

	laneCount = 3
)

// Link is what a node tells the others about its link to Node.
type Link struct {
	Node     int32
	Receives Lanes // on which frames of Node arrive directly
	Relays   bool  // the link works both ways, so others may use it
}

// Heartbeat is what a peer has said, directly or through a relay.
type Heartbeat struct {
	Node        int32
	Incarnation uint64
	Links       []Link
}

// Ping asks for a test of the link to Node.
type Ping struct {
	Node     int32
	Unproven bool // no large frame has reached it lately
}

// Hops maps each peer that can be reached to the node that its frames are sent to: itself, or a relay.
type Hops map[int32]int32

// Table is one node's view of the links. It is safe for all goroutines. After each Step:
//   - a peer is its own hop only if heartbeats and large frames pass both ways;
//   - a relay has working links to both ends, so a path has at most two links and no loop.
type Table struct {
	self int32

	mu    sync.Mutex
	peers map[int32]*peer
	hops  Hops // replaced, never changed
}

type peer struct {
	incarnation uint64
	links       []Link // from its latest heartbeat
	accepts     Lanes  // what those say of this node

	heard  time.Duration            // when any frame came directly; 0: not within Silence
	lanes  [laneCount]time.Duration // when each was shown to work; 0: not within laneTimeout
	pinged time.Duration

	heardSince     time.Duration // 0: it is silent
	worksSince     time.Duration // 0: the link does not work
	relayableSince time.Duration // 0: no relay is needed, or there is none
	smallSince     time.Duration // since when heartbeats have come, on and off, but no large frame has passed
}

func (p *peer) receives() (set Lanes) {
	for lane, at := range p.lanes {
		if at != 0 {
			set |= 1 << lane
		}
	}
	return set
}

func (p *peer) carries(lanes Lanes) bool { return p.receives()&p.accepts&lanes == lanes }

func (p *peer) linkTo(node int32) Link {
	for _, link := range p.links {
		if link.Node == node {
			return link
		}
	}
	return Link{}
}

// New returns the table of a node that knows no peer yet.
func New(self int32) *Table { return &Table{self: self, peers: map[int32]*peer{}, hops: Hops{}} }

// Hear takes an authentic heartbeat, and reports whether it has news of the link to its sender.
func (t *Table) Hear(h Heartbeat) (news bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[h.Node]
	if p == nil || p.incarnation != h.Incarnation {
		p, news = &peer{incarnation: h.Incarnation}, true
		t.peers[h.Node] = p
	}
	for _, link := range h.Links {
		if link.Relays && link.Node != t.self && t.peers[link.Node] == nil {
			t.peers[link.Node] = &peer{} // the link to it may have been broken from the start
		}
	}
	before := p.accepts
	p.links = h.Links
	p.accepts = p.linkTo(t.self).Receives
	return news || p.accepts != before
}

// Arrived notes a frame that came directly, and the lanes that it shows to work. It reports whether that is news.
func (t *Table) Arrived(node int32, incarnation uint64, shown Lanes, now time.Duration) (news bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[node]
	if p == nil || p.incarnation != incarnation {
		return false
	}
	news = shown&^p.receives() != 0
	p.heard = now
	p.renew(shown, now)
	return news
}

func (p *peer) renew(lanes Lanes, now time.Duration) {
	for lane := range p.lanes {
		if lanes&(1<<lane) != 0 {
			p.lanes[lane] = now
		}
	}
}

// Excuse restarts the timeouts of lanes that this node itself has not been reading.
func (t *Table) Excuse(lanes Lanes, now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		p.renew(lanes&p.receives(), now)
		if lanes == All && p.heard != 0 {
			p.heard = now
		}
	}
}

// Step applies the timeouts and chooses the paths.
func (t *Table) Step(now time.Duration) (hops Hops, changed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		p.expire(now)
		if p.carries(Control) {
			lasted(&p.smallSince, !p.carries(Bulk), now)
		}
	}
	for node, p := range t.peers {
		hop := t.choose(node, p, now)
		if hop == t.hops[node] {
			continue
		}
		if !changed {
			t.hops, changed = maps.Clone(t.hops), true
		}
		t.hops[node] = hop
		if hop == 0 {
			delete(t.hops, node)
		}
	}
	return t.hops, changed
}

func (p *peer) expire(now time.Duration) {
	if now-p.heard >= Silence {
		p.heard = 0
	}
	for lane, at := range p.lanes {
		if p.heard == 0 || now-at >= laneTimeout {
			p.lanes[lane] = 0
		}
	}
}

// choose returns the hop for a peer, or 0.
func (t *Table) choose(node int32, p *peer, now time.Duration) int32 {
	works := p.carries(All)
	relayed := t.hops[node] != 0 && t.hops[node] != node
	stable := lasted(&p.worksSince, works, now) >= directAfter
	if works && (stable || !relayed) {
		p.relayableSince = 0
		return node
	}
	relay := t.relayFor(node)
	waited := lasted(&p.relayableSince, relay != 0, now) >= relayAfter
	switch {
	case waited:
		return relay
	case p.carries(Control | Bulk):
		return node
	}
	return 0
}

// lasted keeps since when a condition holds, and returns for how long.
func lasted(since *time.Duration, holds bool, now time.Duration) time.Duration {
	if !holds {
		*since = 0
		return 0
	}
	if *since == 0 {
		*since = now
	}
	return now - *since
}

// relayFor prefers the relay in use, and then the lowest id. It returns 0 if there is none.
func (t *Table) relayFor(node int32) (best int32) {
	for relay, p := range t.peers {
		switch {
		case !p.carries(All) || !p.linkTo(node).Relays:
		case relay == t.hops[node]:
			return relay
		case best == 0 || relay < best:
			best = relay
		}
	}
	return best
}

// Beat returns the links for this node's next heartbeat, and the peers to ping with it.
func (t *Table) Beat(now time.Duration) (links []Link, pings []Ping) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for node, p := range t.peers {
		comingUp := lasted(&p.heardSince, p.heard != 0, now) < comingUpFor && p.accepts != All
		if p.heard == 0 {
			continue
		}
		links = append(links, Link{Node: node, Receives: p.receives(), Relays: p.carries(All) && t.hops[node] == node})
		if comingUp || now/pingEvery != p.pinged/pingEvery {
			p.pinged = now
			pings = append(pings, Ping{Node: node, Unproven: p.accepts&Bulk == 0})
		}
	}
	return links, pings
}

// DropsLarge reports whether the link to node carries heartbeats both ways, but not large frames.
func (t *Table) DropsLarge(node int32, now time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[node]
	return p != nil && p.carries(Control) && p.smallSince != 0 && now-p.smallSince >= laneTimeout
}
