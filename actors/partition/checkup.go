package partition

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/partition/internal/members"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// wakeUps is how many checkups in a row wake the followers of a leader that is down. One
// would do, but messages get lost.
const wakeUps = 10

// Checkup is what the node's watchdog has found out about a replica.
type Checkup struct {
	// Down says that the actor does not run, or does not get to its messages.
	Down bool
	// Unfit says that it runs, but should not lead while a Fit node can.
	Unfit bool
	// Fit says whether another node may take over, and Works whether its replica stores what it
	// is sent; a nil Works says yes. They must not block.
	Fit, Works func(id ID, node uint64) bool
}

// Check has a replica that is down, unfit or damaged give up leadership. It returns why the
// replica's damage cannot be repaired, or "". One goroutine calls it, about once a second; it
// needs neither the actor nor the disk.
func (r Ref) Check(c Checkup) (damage string) {
	p := r.p
	if r.Offline() != nil && p.disk.Outage() == nil {
		p.wake(true) // an idle replica would not notice
	}
	r.checkCommits()
	damage = p.repair.Lasting()
	unfit := c.Unfit || c.Down || damage != ""
	p.unfit.Store(unfit)
	p.peers.SetWorks(c.Works)
	// Where nobody could take over, appends wait for the actor.
	if down := c.Down && len(p.status.Load().Voters) > 1; p.down.Swap(down) != down {
		p.downChecks = 0
		p.downChanged()
	}
	switch {
	case p.down.Load():
		for _, x := range p.inbox.takeAppends() {
			p.refuse(x, errDown)
		}
		p.releaseProducers()
		if p.downChecks++; p.downChecks <= wakeUps {
			p.wakeFollowers()
		}
	case unfit && r.Leading() && slices.ContainsFunc(r.InSync(), func(n uint64) bool { return n != p.Node && c.Fit(p.ID, n) }):
		r.call(call{
			do:   func(a *Actor) { a.core.member.TransferToFit(func(n uint64) bool { return c.Fit(p.ID, n) }) },
			fail: func(error) {},
		})
	}
	return damage
}

// Stalled reports whether the replica has transferred leadership since the last call, because its
// records did not reach the followers. It is for the caller of Check.
func (r Ref) Stalled() bool { return r.p.stalled.Swap(false) }

var errDown = fmt.Errorf("%w: its replica is down", ErrNotLeader)

// releaseProducers answers the appends that an actor had proposed when it went down, so that their
// producers turn to the next leader. They stay in their lists, which the actor may come back to.
func (p *part) releaseProducers() {
	if !p.receiving.TryLock() {
		return // it is stuck in the middle of a turn
	}
	defer p.receiving.Unlock()
	for _, x := range slices.Concat(p.pending, p.repeats, p.doubted, p.open, p.taken.appends) {
		if x != nil && x.Done != nil && !x.released {
			waiting := &pending{Append: x.Append}
			x.Batch, x.Done, x.released = slices.Clone(x.Batch), func(Appended) {}, true
			p.refuse(waiting, ErrInterrupted)
		}
	}
}

// wakeFollowers has the others elect a leader, if this replica was it: a quiescent group does
// not miss it otherwise.
func (p *part) wakeFollowers() {
	if p.Exchange == nil || p.leader.Load().node != p.Node {
		return
	}
	var list []*raftpb.Message
	for _, node := range members.Without(p.status.Load().Voters, []uint64{p.Node}) {
		list = append(list, replica.WakeUp(node))
	}
	p.Exchange.Send(p.group(), list)
}

// maintenanceLimit is how long one step of compaction or retention may take.
const maintenanceLimit = time.Minute

// health is the work of one incarnation of a replica that counts for its node's health.
type health struct {
	commits, compaction, retention, eviction *supervise.Work

	// These belong to checkCommits.
	committed record.Offset // at its last call
	pending   bool          // commits has begun
}

func newHealth(in *supervise.Incarnation) *health {
	h := &health{
		commits:    in.Work("committing records"),
		compaction: in.Work("compacting"),
		retention:  in.Work("applying retention"),
		eviction:   in.Work("applying local retention"),
	}
	for _, w := range []*supervise.Work{h.compaction, h.retention, h.eviction} {
		w.Limit, w.Background = maintenanceLimit, true
	}
	return h
}

// checkCommits samples the offsets, so that an append costs nothing, and touches the Work only
// at a change. A new leader has to commit before it serves.
func (r Ref) checkCommits() {
	h := r.p.health.Load()
	if h == nil {
		return
	}
	committed := r.HighWatermark()
	elected := r.p.leader.Load().node == r.p.Node
	waits := r.LogEnd() > committed || !r.p.leading.Load()
	pending := elected && waits && committed == h.committed
	switch {
	case pending && !h.pending:
		h.commits.Begin()
	case !pending && h.pending:
		h.commits.Done()
	}
	h.committed, h.pending = committed, pending
}

// unlessOvertaken drops the error of maintenance that a trim, a failed disk, other configs or a stop have overtaken.
func unlessOvertaken(err error) error {
	if errors.Is(err, persistence.ErrTrimmed) || errors.Is(err, persistence.ErrOffline) || errors.Is(err, errReconfigured) || errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// downChanged tells those who go by Ref.Leading, which is false while the actor is down.
func (p *part) downChanged() {
	p.watch.wake()
	if p.isrChanged != nil {
		p.isrChanged()
	}
}
