package partition

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
)

// The leader carries out what is wished for the members of its group: who is new
// learns until it is near the end, then the voters change in one joint step, and
// a leader that is not wanted hands over. Whoever leads next is told the wish
// again, and goes on from what the members are then.

const (
	// noteTicks is how often the status is made anew while time passes.
	noteTicks = 8
	// syncTicks is for how long a member that had all counts as in sync.
	syncTicks = 160
	// nearBy is how many entries a learner may be behind when it becomes a voter.
	nearBy = 64
	// changeTicks is after how long a change that was proposed and is not in the log counts as lost.
	changeTicks = 40
	// handoverTicks is how long a leader tries to hand over.
	handoverTicks = 20
)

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

// note makes the status anew.
func (c *core) note() {
	s := c.member.Status()
	conf := s.Conf
	n := &Status{
		Leader: c.view.leader, Epoch: c.view.epoch,
		Voters: conf.GetVoters(), Learners: conf.GetLearners(), Outgoing: conf.GetVotersOutgoing(),
		Commit: s.Commit, Last: s.Last, HighWatermark: c.view.hw, LogEnd: c.view.end, Unclean: s.Unclean,
	}
	if c.leads {
		if c.contactsIn != c.view.epoch { // it may have been elected again, and knows of nobody what they have
			clear(c.contacts)
			c.contactsIn, c.before = c.view.epoch, s.Commit
		}
		for _, p := range s.Progress {
			if p.ID == c.node {
				continue
			}
			at, known := c.contacts[p.ID]
			if !known || p.Silent {
				at.heardAt, at.syncedAt = -1, -1
			}
			if p.Active {
				at.heardAt = c.now
			}
			if (p.Active || s.Quiet && !p.Silent) && p.Match >= c.before {
				at.synced, at.syncedAt = c.ticks, c.now
			}
			if at.promotion.pending(s, p) {
				n.joining = append(n.joining, p.ID)
			}
			c.contacts[p.ID] = at
			n.Peers = append(n.Peers, Peer{
				Node: p.ID, Learner: p.Learner, Active: p.Active, Match: p.Match, InSync: at.syncedAt >= 0 && c.ticks-at.synced <= c.config.Load().Timing.lagTicks(),
				HeardAt: at.heardAt, SyncedAt: at.syncedAt,
			})
		}
		c.before = s.Commit
	} else {
		clear(c.contacts)
	}
	if was := c.status.Swap(n); c.leads && c.isrChanged != nil && !slices.Equal(was.isr(), n.isr()) {
		c.isrChanged()
	}
	if c.unclean && !s.Unclean {
		c.slog.Info("replica caught up with the leader", "partition", c.id.String())
	}
	c.unclean = s.Unclean
	c.serving.Store(!c.unclean)
}

// retarget begins to carry out a wish.
func (c *core) retarget(voters, learners []uint64, done func(error)) {
	switch {
	case !c.view.leading:
		done(fmt.Errorf("replicas of %s: %w", c.id, ErrNotLeader))
		return
	case len(voters) == 0:
		done(fmt.Errorf("replicas of %s: %w: none", c.id, ErrInvalid))
		return
	case !c.several && (len(learners) > 0 || !slices.Equal(voters, []uint64{c.node})):
		done(fmt.Errorf("replicas of %s: %w: this node is not in a cluster", c.id, ErrInvalid))
		return
	}
	w := &wish{voters: voters, learners: without(learners, voters), done: done, backlog: max(c.applied, 1)}
	if before := c.wish; before != nil { // what it has proposed comes about all the same
		w.proposed, w.since = before.proposed, before.since
	}
	c.dropWish(ErrSuperseded)
	c.wish = w
	c.carry()
}

func (c *core) dropWish(why error) {
	if w := c.wish; w != nil {
		c.wish = nil
		w.done(fmt.Errorf("replicas of %s: %w", c.id, why))
	}
}

// carry does the next step of what is wished for, if its time has come.
func (c *core) carry() {
	w := c.wish
	if w == nil || !c.view.leading {
		return
	}
	s := c.member.Status()
	voters, learners := s.Conf.GetVoters(), s.Conf.GetLearners()
	if len(s.Conf.GetVotersOutgoing()) > 0 || s.Changing || w.proposed && c.ticks-w.since < changeTicks {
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
	fresh := without(without(stay, voters), learners)
	with(raftpb.ConfChangeRemoveNode, without(learners, stay))
	with(raftpb.ConfChangeAddLearnerNode, fresh)
	if len(change.Changes) > 0 {
		c.change(&change)
		return
	}
	for _, p := range s.Progress {
		if p.Learner && slices.Contains(w.voters, p.ID) && (!p.Active || p.Match < w.backlog || p.Match+nearBy < s.Commit || c.throttled(p.ID)) {
			return // it has to catch up first
		}
	}
	if c.needsSpace != nil && c.needsSpace(w.voters) {
		return
	}
	next := w.voters
	if !slices.Contains(next, c.node) {
		next = append(slices.Clone(next), c.node) // until another leads
	}
	with(raftpb.ConfChangeAddNode, without(next, voters))
	gone := without(voters, next)
	with(raftpb.ConfChangeAddLearnerNode, without(gone, without(gone, w.learners)))
	with(raftpb.ConfChangeRemoveNode, without(gone, w.learners))
	switch {
	case len(change.Changes) > 0:
		c.change(&change)
	case len(next) > len(w.voters):
		if c.handover == nil {
			if to := c.successor(s, w.voters); to != 0 {
				c.transfer(to, func(error) {})
			}
		}
	case !c.member.MembersStored():
		w.stays = true
	default:
		c.wish = nil
		w.done(nil)
	}
}

// change proposes a change of members.
func (c *core) change(change *raftpb.ConfChangeV2) {
	w := c.wish
	if !w.told && c.view.start > 0 {
		// Who begins with the first entry learns where the log begins.
		w.told = true
		if c.member.Propose(appendTrim(c.view.start)) != nil {
			return
		}
	}
	if err := c.member.ProposeMembers(change); err != nil {
		c.slog.Debug("cannot propose Raft membership change", "partition", c.id.String(), "err", err)
		return
	}
	w.proposed, w.since = true, c.ticks
}

// changed notes that the members are others now.
func (c *core) changed() {
	if c.wish != nil {
		c.wish.proposed = false
	}
	c.note()
	c.carry()
}

// successor is the member of among that has most of the log; 0: none is there.
func (c *core) successor(s replica.Status, among []uint64) (best uint64) {
	match := uint64(0)
	for _, p := range s.Progress {
		if p.ID != c.node && !p.Learner && p.Active && p.Match >= match && slices.Contains(among, p.ID) {
			best, match = p.ID, p.Match
		}
	}
	return best
}

func without(list, minus []uint64) (rest []uint64) {
	for _, x := range list {
		if !slices.Contains(minus, x) {
			rest = append(rest, x)
		}
	}
	return rest
}

// transfer begins to hand leadership over.
func (c *core) transfer(to uint64, done func(error)) {
	s := c.member.Status()
	switch {
	case !c.leads:
		done(fmt.Errorf("transfer %s to %d: %w", c.id, to, ErrNotLeader))
	case to == c.node:
		done(nil)
	case !slices.Contains(s.Conf.GetVoters(), to):
		done(fmt.Errorf("transfer %s to %d: %w: the target is not a voter", c.id, to, ErrInvalid))
	default:
		c.handedOver(ErrSuperseded)
		c.handover = &handover{to, done, c.ticks}
		c.member.Transfer(to)
	}
}

// yield hands leadership to whoever can take it: this node cannot go on.
func (c *core) yield() {
	if !c.leads || c.member.Alone() || c.ticks < c.yieldAt {
		return
	}
	c.yieldAt = c.ticks + handoverTicks
	c.member.Resign()
}

func (c *core) handedOver(err error) {
	if h := c.handover; h != nil {
		c.handover = nil
		if err != nil {
			err = fmt.Errorf("transfer %s to %d: %w", c.id, h.to, err)
		}
		h.done(err)
	}
}

// ErrNotTaken says that a voter did not take leadership over in time.
var ErrNotTaken = errors.New("leadership transfer timed out")

func (c *core) expireHandover() {
	if h := c.handover; h != nil && c.ticks-h.since > handoverTicks {
		c.handedOver(ErrNotTaken)
	}
}
