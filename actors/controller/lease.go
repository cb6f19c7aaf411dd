package controller

import (
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/persistence/record"
)

// Times of leases and of hearing from each other.
const (
	// aliveEvery is how often a node tells the controller that it runs.
	aliveEvery = 2 * time.Second
	// leaseFor is how long a node may believe after an answer that nobody else
	// runs what is assigned to it. leaseSlack covers clocks that do not run alike,
	// and a leader that learns late that it is none.
	leaseFor, leaseSlack = 15 * time.Second, 5 * time.Second
)

// heartbeat is what a node knows of its telling.
type heartbeat struct {
	count uint64
	sent  time.Time // the last one
	// asked is when those were sent that are not answered yet.
	asked map[uint64]time.Time
	// owed is the lease that counts once the metadata is read up to until.
	owed  time.Time
	until record.Offset
	// removed says that the log has been told so.
	removed bool
}

// askedMax is how many unanswered ones are remembered.
const askedMax = 10

// heartbeat tells the controller that this node runs, when it is time. The one
// that leads asks a majority instead: it may have been paused, and another one leads.
func (a *Actor) heartbeat() {
	leader, _ := a.env.Metadata.Leader()
	now, b := time.Now(), &a.beat
	if leader == 0 || now.Sub(b.sent) < aliveEvery {
		return
	}
	if leader == a.env.Node {
		if a.decides() {
			b.sent = now
			tell := a.tell
			a.env.Metadata.Confirm(func(err error) {
				if err == nil {
					tell(confirmed{now})
				}
			})
		}
		return
	}
	if b.asked == nil || len(b.asked) >= askedMax {
		b.asked = map[uint64]time.Time{}
	}
	b.count++
	b.sent, b.asked[b.count] = now, now
	m := BrokerAlive{Node: a.env.Node, Incarnation: a.env.Incarnation, Store: a.env.Store, Count: b.count, Measures: a.env.DiskUsage != nil, Release: release.Current}
	if a.env.Sequence != nil {
		m.Sequence = a.env.Sequence()
	}
	a.system.Root.RequestWithCustomSender(a.at(leader), m, a.self)
}

// decides says whether this node leads and has read all that was decided before.
func (a *Actor) decides() bool { return a.term != nil && a.term.machine != nil }

func (a *Actor) confirmed(m confirmed) {
	if a.decides() {
		a.hold(m.at)
	}
}

// at is the controller of another node.
func (a *Actor) at(node int32) *actor.PID { return actor.NewPID(strconv.Itoa(int(node)), a.self.Id) }

// hold holds the lease that was asked for at some time.
func (a *Actor) hold(from time.Time) {
	until := from.Add(leaseFor)
	if was := a.shared.lease.Load(); was == nil || was.Before(until) {
		a.shared.lease.Store(&until)
	}
}

// leased is the answer to a heartbeat.
func (a *Actor) leased(m BrokerLeased) {
	sent, known := a.beat.asked[m.Count]
	delete(a.beat.asked, m.Count)
	switch {
	case !known:
	case m.Known && a.epoch() < m.Epoch:
		a.beat.owed, a.beat.until = sent, m.Epoch
	case m.Known:
		a.hold(sent)
	case m.Removed:
		if !a.beat.removed {
			a.beat.removed = true
			a.env.Log.Warn("this node was removed from the cluster and can be stopped; a restart makes it rejoin")
		}
	default:
		a.register()
	}
}

// collect holds the lease that waited for the metadata to be read.
func (a *Actor) collect() {
	if b := &a.beat; !b.owed.IsZero() && a.epoch() >= b.until {
		a.hold(b.owed)
		b.owed = time.Time{}
	}
}

// register tells the controller again what this node has told of itself: it was
// taken for one that is gone.
func (a *Actor) register() {
	a.shared.mu.Lock()
	b := a.shared.registered
	a.shared.mu.Unlock()
	if leader, _ := a.env.Metadata.Leader(); b != nil && leader != 0 {
		a.system.Root.Send(a.at(leader), RegisterBroker{*b, release.Current})
	}
}

// alive takes note of a node that runs.
func (a *Actor) alive(m BrokerAlive, sender *actor.PID) {
	if !a.decides() {
		return // it asks again, somebody else perhaps
	}
	b, ok := a.image.Broker(m.Node)
	known := ok && b.State != Gone && (m.Store == "" || m.Store == b.Store) && (m.Incarnation == 0 || m.Incarnation == b.Incarnation)
	answer := BrokerLeased{Count: m.Count, Lease: leaseFor, Known: known}
	answer.Removed = ok && b.State == Gone && m.Incarnation != 0 && m.Incarnation == b.Incarnation
	if known {
		now := time.Now()
		s := a.term.watch.node(m.Node)
		a.term.watch.heard(m.Node, m.Sequence, now)
		s.cannotMeasure, s.release = !m.Measures, m.Release
		if s.incarnation != m.Incarnation || now.Sub(s.granted) > leaseFor {
			// What it ran may be elsewhere, or be on its way there right now: then it
			// has no answer, and asks again.
			if a.term.flight != nil {
				return
			}
			s.from = a.image.Epoch
		}
		s.granted, s.incarnation = now, m.Incarnation
		answer.Epoch = s.from
	}
	if sender != nil {
		a.system.Root.Send(sender, answer)
	}
}
