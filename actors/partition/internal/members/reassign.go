package members

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/partition/internal/retention"
	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence/partitionlog"
)

// The leader carries out what is wished for the members of its group: who is new
// learns until it is near the end, then the voters change in one joint step, and
// a leader that is not wanted hands over. Whoever leads next is told the wish
// again, and goes on from what the members are then.

const (
	// nearBy is how many entries a learner may be behind when it becomes a voter.
	nearBy = 64
	// changeTicks is after how long a change that was proposed and is not in the log counts as lost.
	changeTicks = 40
	// handoverTicks is how long a leader tries to hand over.
	handoverTicks = 20
)

// ErrSuperseded answers a wish for replicas that a newer one has replaced.
var ErrSuperseded = errors.New("the reassignment was superseded by a newer one")

// Reassigner changes the members and the leader of the group.
//
//   - It has at most one wish and one handover, and answers each once.
//   - A learner becomes a voter only when it has the backlog and no throttle applies to it.
type Reassigner struct {
	View     *view.View
	Raft     Raft
	ISR      *Tracker
	Throttle *Throttler
	Several  bool // there may be members on other nodes
	// NeedsSpace says that a change to these voters has to wait for disk space; nil: never.
	NeedsSpace func(voters []uint64) bool

	wish     *wish
	handover *handover
	yieldAt  int // not before this tick once more
}

// wish is for the replicas that the group is to have.
type wish struct {
	voters   []uint64
	learners []uint64 // that stay so; none of voters
	done     func(error)
	// backlog is the last entry when the wish was made. A new voter has it: nearBy alone
	// may be all of a log of large batches.
	backlog uint64
	// proposed: a change is on its way, since a tick.
	proposed bool
	since    int
	told     bool // where the log begins
	// stays: all is as it was wished, and only has to reach the disk. Who has left
	// forgets the group then, and could not elect this node any more.
	stays bool
}

// handover is leadership on its way to another.
type handover struct {
	to    uint64
	done  func(error)
	since int
}

// Retarget begins to carry out a wish.
func (r *Reassigner) Retarget(voters, learners []uint64, done func(error)) {
	switch {
	case !r.View.Leading:
		done(fmt.Errorf("replicas of %s: %w", r.View.ID, view.ErrNotLeader))
		return
	case len(voters) == 0:
		done(fmt.Errorf("replicas of %s: %w: none", r.View.ID, partitionlog.ErrInvalid))
		return
	case !r.Several && (len(learners) > 0 || !slices.Equal(voters, []uint64{r.View.Node})):
		done(fmt.Errorf("replicas of %s: %w: this node is not in a cluster", r.View.ID, partitionlog.ErrInvalid))
		return
	}
	w := &wish{voters: voters, learners: Without(learners, voters), done: done, backlog: max(r.View.Applied, 1)}
	if before := r.wish; before != nil { // what it has proposed comes about all the same
		w.proposed, w.since = before.proposed, before.since
	}
	r.DropWish(ErrSuperseded)
	r.wish = w
	r.Carry()
}

// Wishing reports that a reassignment is under way.
func (r *Reassigner) Wishing() bool { return r.wish != nil }

// HandingOver reports that a leadership transfer is under way.
func (r *Reassigner) HandingOver() bool { return r.handover != nil }

// CarryIfStored ends a wish that has only waited for the disk.
func (r *Reassigner) CarryIfStored() {
	if r.wish != nil && r.wish.stays && r.Raft.MembersStored() {
		r.Carry()
	}
}

// DropWish fails the wish, if there is one.
func (r *Reassigner) DropWish(why error) {
	if w := r.wish; w != nil {
		r.wish = nil
		w.done(fmt.Errorf("replicas of %s: %w", r.View.ID, why))
	}
}

// Carry does the next step of what is wished for, if its time has come.
func (r *Reassigner) Carry() {
	w := r.wish
	if w == nil || !r.View.Leading {
		return
	}
	s := r.Raft.Status()
	voters, learners := s.Conf.GetVoters(), s.Conf.GetLearners()
	if len(s.Conf.GetVotersOutgoing()) > 0 || s.Changing || w.proposed && r.View.Ticks-w.since < changeTicks {
		return // a change is on its way; the joint state ends by itself
	}
	w.proposed = false
	var change raftpb.ConfChangeV2
	with := func(kind raftpb.ConfChangeType, list []uint64) {
		for _, id := range list {
			change.Changes = append(change.Changes, &raftpb.ConfChangeSingle{Type: &kind, NodeId: &id})
		}
	}
	stay := append(slices.Clone(w.voters), w.learners...)
	fresh := Without(Without(stay, voters), learners)
	with(raftpb.ConfChangeRemoveNode, Without(learners, stay))
	with(raftpb.ConfChangeAddLearnerNode, fresh)
	if len(change.Changes) > 0 {
		r.change(&change)
		return
	}
	for _, p := range s.Progress {
		if p.Learner && slices.Contains(w.voters, p.ID) && (!p.Active || p.Match < w.backlog || p.Match+nearBy < s.Commit || r.Throttle.throttled(p.ID)) {
			return // it has to catch up first
		}
	}
	if r.NeedsSpace != nil && r.NeedsSpace(w.voters) {
		return
	}
	next := w.voters
	if !slices.Contains(next, r.View.Node) {
		next = append(slices.Clone(next), r.View.Node) // until another leads
	}
	with(raftpb.ConfChangeAddNode, Without(next, voters))
	gone := Without(voters, next)
	with(raftpb.ConfChangeAddLearnerNode, Without(gone, Without(gone, w.learners)))
	with(raftpb.ConfChangeRemoveNode, Without(gone, w.learners))
	switch {
	case len(change.Changes) > 0:
		r.change(&change)
	case len(next) > len(w.voters):
		if r.handover == nil {
			if to := r.successor(s, w.voters); to != 0 {
				r.Transfer(to, func(error) {})
			}
		}
	case !r.Raft.MembersStored():
		w.stays = true
	default:
		r.wish = nil
		w.done(nil)
	}
}

// change proposes a change of members.
func (r *Reassigner) change(change *raftpb.ConfChangeV2) {
	w := r.wish
	if !w.told && r.View.Start > 0 {
		// Who begins with the first entry learns where the log begins.
		w.told = true
		if r.Raft.Propose(retention.TrimEntry(r.View.Start)) != nil {
			return
		}
	}
	if err := r.Raft.ProposeMembers(change); err != nil {
		r.View.Logger.Debug("cannot propose Raft membership change", "partition", r.View.ID.String(), "err", err)
		return
	}
	w.proposed, w.since = true, r.View.Ticks
}

// Changed notes that the members are others now.
func (r *Reassigner) Changed() {
	if r.wish != nil {
		r.wish.proposed = false
	}
	r.ISR.Note()
	r.Carry()
}

// successor is the member of among that has most of the log; 0: none is there.
func (r *Reassigner) successor(s replica.Status, among []uint64) (best uint64) {
	match := uint64(0)
	for _, p := range s.Progress {
		if p.ID != r.View.Node && !p.Learner && p.Active && p.Match >= match && slices.Contains(among, p.ID) {
			best, match = p.ID, p.Match
		}
	}
	return best
}

// Transfer begins to hand leadership over.
func (r *Reassigner) Transfer(to uint64, done func(error)) {
	s := r.Raft.Status()
	switch {
	case !r.View.Leads:
		done(fmt.Errorf("transfer %s to %d: %w", r.View.ID, to, view.ErrNotLeader))
	case to == r.View.Node:
		done(nil)
	case !slices.Contains(s.Conf.GetVoters(), to):
		done(fmt.Errorf("transfer %s to %d: %w: the target is not a voter", r.View.ID, to, partitionlog.ErrInvalid))
	default:
		r.HandedOver(ErrSuperseded)
		r.handover = &handover{to, done, r.View.Ticks}
		r.Raft.Transfer(to)
	}
}

// Yield hands leadership to whoever can take it: this node cannot go on.
func (r *Reassigner) Yield() {
	if !r.View.Leads || r.Raft.Alone() || r.View.Ticks < r.yieldAt {
		return
	}
	r.yieldAt = r.View.Ticks + handoverTicks
	r.Raft.Resign()
}

// HandedOver ends the handover, if there is one.
func (r *Reassigner) HandedOver(err error) {
	if h := r.handover; h != nil {
		r.handover = nil
		if err != nil {
			err = fmt.Errorf("transfer %s to %d: %w", r.View.ID, h.to, err)
		}
		h.done(err)
	}
}

// ErrNotTaken says that a voter did not take leadership over in time.
var ErrNotTaken = errors.New("leadership transfer timed out")

// ExpireHandover fails a handover that has taken too long.
func (r *Reassigner) ExpireHandover() {
	if h := r.handover; h != nil && r.View.Ticks-h.since > handoverTicks {
		r.HandedOver(ErrNotTaken)
	}
}
