package controller

import (
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/persistence/record"
)

// peerFact is what the transport says of another node.
type peerFact struct {
	up bool
	at time.Time
}

// peer takes note of what the transport says.
func (a *Actor) peer(m Peer) {
	if was, known := a.peers[m.Node]; !known || was.up != m.Up {
		a.peers[m.Node] = peerFact{m.Up, time.Now()}
	}
}

// input is what decisions take from outside now.
func (a *Actor) input() Input {
	in := Input{NewID: newID, Now: time.Now().UnixMilli(), full: a.env.DiskFull, led: a.env.HasLeader}
	if t := a.term; t != nil {
		now := time.Now()
		in.recentUsage = a.recentUsage
		self := a.env.Node
		if b, _ := a.shared.image.Load().Broker(self); b.Store != "" && a.env.Store != "" && b.Store != a.env.Store {
			self = 0 // it leads before its new directory is registered, and cannot vouch for the old one
		}
		in.Up = func(node int32) bool { return node == self || t.watch.answers(node, a.peers[node], now) }
		in.Expired = func(node int32) bool { return node != self && t.watch.expired(node, now) }
	}
	return in
}

// liveness is what the leader of the metadata knows of the nodes. Its term
// begins with the belief that all are there, and hold a lease.
type liveness struct {
	began time.Time
	nodes map[int32]*seen
}

// seen is one node as it was heard.
type seen struct {
	last     time.Time // zero: not in this term
	sequence uint64
	noted    time.Time // when the metadata was told of the sequence
	// granted is when it was last given a lease, in this run of it; those since
	// the last time without one count for who has read the metadata up to from.
	granted     time.Time
	incarnation uint64
	from        record.Offset
	// since is from when on it answers, or does not.
	answering bool
	since     time.Time
	// flaps is how often it came back since calm, when it began to be counted.
	flaps int
	calm  time.Time
	// cannotMeasure: see BrokerAlive.Measures.
	cannotMeasure bool
	// release is what the node has said last; 0 if nothing in this term.
	release release.Number
}

func newLiveness(now time.Time) *liveness { return &liveness{now, map[int32]*seen{}} }

// Times after which something counts as lasting.
const (
	silentFor  = 4*aliveEvery + time.Second // without a word
	fenceAfter = 2 * time.Second            // of not answering, where the transport says so at once
	// backAfter is how long a fenced node must answer, twice as long each time it
	// has come back lately, up to backMax.
	backAfter, backMax = time.Second, time.Minute
)

func (l *liveness) node(n int32) *seen {
	s := l.nodes[n]
	if s == nil {
		s = &seen{answering: true, since: l.began}
		l.nodes[n] = s
	}
	return s
}

func (l *liveness) heard(node int32, sequence uint64, now time.Time) {
	s := l.node(node)
	s.last, s.sequence = now, max(s.sequence, sequence)
}

// answers says whether a node is there now, as far as anybody knows.
func (l *liveness) answers(node int32, peer peerFact, now time.Time) bool {
	last := l.node(node).last
	if last.IsZero() {
		last = l.began
	}
	down := !peer.at.IsZero() && !peer.up && !peer.at.Before(last)
	return !down && now.Sub(last) < silentFor
}

// expired says whether the lease of a node is over for sure, whichever leader
// has given it.
func (l *liveness) expired(node int32, now time.Time) bool {
	last := l.began
	if s := l.nodes[node]; s != nil && s.last.After(last) {
		last = s.last
	}
	return now.Sub(last) > leaseFor+leaseSlack
}

// step stages the states of nodes that have changed for good.
func (l *liveness) step(m *machine, self int32, peers map[int32]peerFact, now time.Time) {
	for _, b := range m.now().Brokers {
		s := l.node(b.Node)
		answering := b.Node == self || l.answers(b.Node, peers[b.Node], now)
		if answering != s.answering {
			s.answering, s.since = answering, now
		}
		if period.NodeFlaps.FiredIf(s.flaps > 0 && now.Sub(s.calm) > period.NodeFlaps.Duration()) {
			s.flaps = 0
		}
		worth := l.sequence(&b, s, now)
		switch {
		case !answering && b.Up() && now.Sub(s.since) >= fenceAfter:
			b.State = Fenced
		case answering && b.State == Fenced && now.Sub(s.since) >= s.patience():
			b.State = m.now().stateWhenUp(b)
			if s.flaps == 0 {
				s.calm = now
			}
			s.flaps++
		case !worth:
			continue
		}
		s.noted = now
		m.stage(change{Broker: &b})
	}
}

// patience is how long the node has to answer before that counts.
func (s *seen) patience() time.Duration {
	return min(backAfter<<min(s.flaps, 10), backMax)
}

// sequence remembers how far the store of a node has come, now and then: b is
// staged with it.
func (l *liveness) sequence(b *Broker, s *seen, now time.Time) (worth bool) {
	if s.noted.IsZero() {
		s.noted = now
	}
	if s.sequence <= b.Sequence {
		return false
	}
	b.Sequence = s.sequence
	return period.StoreSequence.FiredIf(now.Sub(s.noted) >= period.StoreSequence.Duration())
}
