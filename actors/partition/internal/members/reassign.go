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

// The leader moves its group toward the target replicas. A new replica is a learner until it has
// nearly caught up, then the voters change in one joint step, and a leader that is not in the target
// transfers leadership. The next leader is given the target again, and continues from the
// membership that it finds.

const (
	// nearBy is how many entries a learner may be behind when it becomes a voter.
	nearBy = 64
	// changeTicks is after how long a change that was proposed and is not in the log counts as lost.
	changeTicks = 40
	// transferTicks is how long a leader tries to transfer leadership.
	transferTicks = 20
)

// ErrSuperseded answers a reassignment or a transfer that a newer one has replaced.
var ErrSuperseded = errors.New("the reassignment was superseded by a newer one")

// Reassigner changes the members and the leader of the group.
//
//   - It has at most one target and one transfer, and answers each once.
//   - A learner becomes a voter only when it has the backlog and no throttle applies to it.
type Reassigner struct {
	View     *view.View
	Raft     Raft
	ISR      *Tracker
	Throttle *Throttler
	Several  bool // there may be members on other nodes
	// NeedsSpace says that a change to these voters has to wait for disk space; nil: never.
	NeedsSpace func(voters []uint64) bool

	target   *target
	transfer *transfer
	resignAt int // the tick before which Resign does nothing
}

// target is the replicas that the group is to have.
type target struct {
	voters   []uint64
	learners []uint64 // that stay so; none of voters
	done     func(error)
	// backlog is the last entry when the target was set. A new voter has it: nearBy alone
	// may be all of a log of large batches.
	backlog uint64
	// proposed: a change is on its way, since a tick.
	proposed bool
	since    int
	told     bool // where the log begins
	// stays says that the membership equals the target, but is not on disk yet. done waits for that:
	// the removed replicas then delete their logs, and a leader that restarted with the
	// old membership could never get their votes.
	stays bool
}

// transfer is a leadership transfer in progress.
type transfer struct {
	to    uint64
	done  func(error)
	since int
}

// Retarget begins a reassignment, in place of any that is in progress.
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
	t := &target{voters: voters, learners: Without(learners, voters), done: done, backlog: max(r.View.Applied, 1)}
	if before := r.target; before != nil { // what it has proposed comes about all the same
		t.proposed, t.since = before.proposed, before.since
	}
	r.Abort(ErrSuperseded)
	r.target = t
	r.Step()
}

// Reassigning reports that a reassignment is under way.
func (r *Reassigner) Reassigning() bool { return r.target != nil }

// Transferring reports that a leadership transfer is under way.
func (r *Reassigner) Transferring() bool { return r.transfer != nil }

// StepIfStored ends a reassignment that has only waited for the disk.
func (r *Reassigner) StepIfStored() {
	if r.target != nil && r.target.stays && r.Raft.MembersStored() {
		r.Step()
	}
}

// Abort fails the reassignment, if there is one.
func (r *Reassigner) Abort(why error) {
	if t := r.target; t != nil {
		r.target = nil
		t.done(fmt.Errorf("replicas of %s: %w", r.View.ID, why))
	}
}

// Step proposes the next change toward the target, once the previous one is complete.
func (r *Reassigner) Step() {
	t := r.target
	if t == nil || !r.View.Leading {
		return
	}
	s := r.Raft.Status()
	voters, learners := s.Conf.GetVoters(), s.Conf.GetLearners()
	if len(s.Conf.GetVotersOutgoing()) > 0 || s.Changing || t.proposed && r.View.Ticks-t.since < changeTicks {
		return // a change is on its way; the joint state ends by itself
	}
	t.proposed = false
	var change raftpb.ConfChangeV2
	with := func(kind raftpb.ConfChangeType, list []uint64) {
		for _, id := range list {
			change.Changes = append(change.Changes, &raftpb.ConfChangeSingle{Type: &kind, NodeId: &id})
		}
	}
	stay := append(slices.Clone(t.voters), t.learners...)
	fresh := Without(Without(stay, voters), learners)
	with(raftpb.ConfChangeRemoveNode, Without(learners, stay))
	with(raftpb.ConfChangeAddLearnerNode, fresh)
	if len(change.Changes) > 0 {
		r.change(&change)
		return
	}
	for _, p := range s.Progress {
		if p.Learner && slices.Contains(t.voters, p.ID) && (!p.Active || p.Match < t.backlog || p.Match+nearBy < s.Commit || r.Throttle.throttled(p.ID)) {
			return // it has to catch up first
		}
	}
	if r.NeedsSpace != nil && r.NeedsSpace(t.voters) {
		return
	}
	next := t.voters
	if !slices.Contains(next, r.View.Node) {
		next = append(slices.Clone(next), r.View.Node) // until another leads
	}
	with(raftpb.ConfChangeAddNode, Without(next, voters))
	gone := Without(voters, next)
	with(raftpb.ConfChangeAddLearnerNode, Without(gone, Without(gone, t.learners)))
	with(raftpb.ConfChangeRemoveNode, Without(gone, t.learners))
	switch {
	case len(change.Changes) > 0:
		r.change(&change)
	case len(next) > len(t.voters):
		if r.transfer == nil {
			if to := r.successor(s, t.voters); to != 0 {
				r.Transfer(to, func(error) {})
			}
		}
	case !r.Raft.MembersStored():
		t.stays = true
	default:
		r.target = nil
		t.done(nil)
	}
}

// change proposes a change of members.
func (r *Reassigner) change(change *raftpb.ConfChangeV2) {
	t := r.target
	if !t.told && r.View.Start > 0 {
		// Who begins with the first entry learns where the log begins.
		t.told = true
		if r.Raft.Propose(retention.TrimEntry(r.View.Start)) != nil {
			return
		}
	}
	if err := r.Raft.ProposeMembers(change); err != nil {
		r.View.Logger.Debug("cannot propose Raft membership change", "partition", r.View.ID.String(), "err", err)
		return
	}
	t.proposed, t.since = true, r.View.Ticks
}

// Changed notes that the members are others now.
func (r *Reassigner) Changed() {
	if r.target != nil {
		r.target.proposed = false
	}
	r.ISR.Note()
	r.Step()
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

// Transfer begins a leadership transfer.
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
		r.EndTransfer(ErrSuperseded)
		r.transfer = &transfer{to, done, r.View.Ticks}
		r.Raft.Transfer(to)
	}
}

// Resign gives up leadership to any voter that can take it, because this node cannot serve.
func (r *Reassigner) Resign() {
	if !r.View.Leads || r.Raft.Alone() || r.View.Ticks < r.resignAt {
		return
	}
	r.resignAt = r.View.Ticks + transferTicks
	r.Raft.Resign()
}

// EndTransfer ends the transfer, if there is one.
func (r *Reassigner) EndTransfer(err error) {
	if h := r.transfer; h != nil {
		r.transfer = nil
		if err != nil {
			err = fmt.Errorf("transfer %s to %d: %w", r.View.ID, h.to, err)
		}
		h.done(err)
	}
}

// ErrNotTaken says that a voter did not take leadership over in time.
var ErrNotTaken = errors.New("leadership transfer timed out")

// ExpireTransfer fails a transfer that has taken too long.
func (r *Reassigner) ExpireTransfer() {
	if h := r.transfer; h != nil && r.View.Ticks-h.since > transferTicks {
		r.EndTransfer(ErrNotTaken)
	}
}
