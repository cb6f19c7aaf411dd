package partition

import (
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/partition/internal/members"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Status is what a replica knows of its group: its leader, its members and how far each is.
type Status = members.Status

// Peer is another member of the group, as the leader sees it.
type Peer = members.Peer

// Throttle limits what a node's leaders send to followers that are not in sync. Its methods must not block.
type Throttle = members.Throttle

// Status of the replica, as of its last tick or change.
func (r Ref) Status() Status { return *r.p.status.Load() }

// Survey tells done how the group is now, as its leader knows after most of the
// voters have confirmed that it leads; ErrNotLeader where this node does not.
func (r Ref) Survey(done func(Status, error)) {
	r.Confirm(func(_ record.Offset, err error) {
		if err != nil {
			done(Status{}, err)
			return
		}
		r.call(call{
			do: func(a *Actor) {
				a.core.isr.Note()
				done(*a.status.Load(), nil)
			},
			fail: func(err error) { done(Status{}, fmt.Errorf("describe the replicas of %s: %w", r.p.ID, err)) },
		})
	})
}

// Leader is the node that leads the partition with the epoch that it leads
// with; 0: none is known, and the epoch is that of the last one, -1 without any.
func (r Ref) Leader() (node uint64, epoch int32) {
	at := r.p.leader.Load()
	return at.node, at.epoch
}

// Serves says whether the replica here may be read: it leads, or it follows a leader
// that it knows and has been brought up to date by one.
func (r Ref) Serves() bool {
	leader, _ := r.Leader()
	return r.p.serving.Load() && (leader != 0 || r.Leading())
}

// Members are the members of the group: those who decide, and those who only
// follow.
func (r Ref) Members() (voters, learners []uint64) {
	s := r.p.status.Load()
	return slices.Clone(s.Voters), slices.Clone(s.Learners)
}

// InSync are the voters that have what is committed, or had it not long ago;
// only the leader knows, elsewhere it is the leader alone. A new voter is left
// out until it has stored the completed change of members.
func (r Ref) InSync() []uint64 { return members.ISR(r.p.status.Load()) }

// Target has the leader make replicas the voters of the group: who is new
// follows until it has caught up, then the voters change in one step, and who is
// not wanted any more is let go. done is told when that is settled, or why it
// cannot be: ErrNotLeader here or from the moment on at which this node leads no
// more, so that whoever leads then has to be told; ErrSuperseded when Target was
// called again.
func (r Ref) Target(replicas []uint64, done func(error)) { r.TargetMembers(replicas, nil, done) }

// TargetMembers is Target for a group with members that only follow, for good:
// all those who are not in learners are let go.
func (r Ref) TargetMembers(voters, learners []uint64, done func(error)) {
	wanted := slices.Compact(slices.Sorted(slices.Values(voters)))
	following := slices.Compact(slices.Sorted(slices.Values(learners)))
	r.call(call{
		do:   func(a *Actor) { a.core.reassign.Retarget(wanted, following, done) },
		fail: func(err error) { done(fmt.Errorf("replicas of %s: %w", r.p.ID, err)) },
	})
}

// Transfer has the leader hand over to another voter. done is told when it leads
// no more, or why it still does.
func (r Ref) Transfer(to uint64, done func(error)) {
	r.call(call{
		do:   func(a *Actor) { a.core.reassign.Transfer(to, done) },
		fail: func(err error) { done(fmt.Errorf("transfer %s to %d: %w", r.p.ID, to, err)) },
	})
}

// heed takes note of who leads.
func (c *core) heed() error {
	leads, term, lead := c.member.Leading(), c.member.Term(), c.member.Leader()
	if leads == c.view.Leads && term == c.view.Term && lead == c.view.Lead {
		return nil
	}
	c.throttle.LeaderChanges(lead)
	if c.view.Leads && (!leads || term != c.view.Term) {
		c.depose()
	}
	begins := leads && (!c.view.Leads || term != c.view.Term)
	c.view.Leads, c.view.Term, c.view.Lead = leads, term, lead
	c.view.Leader = lead
	if lead != 0 {
		// Raft counts terms from 1, Kafka epochs from 0.
		c.view.Epoch = int32(term) - 1
	}
	if !begins {
		c.isr.Note()
		return nil
	}
	c.view.Leader = 0
	if c.member.Alone() && !c.view.Unclean { // one that was may have to go on elsewhere
		c.producers.BeginEpoch(c.view.Epoch, c.view.Next)
		c.noteSkip(c.view.Next)
		c.view.Next = c.member.State().Next() // the term may begin with a leap
		c.ready()
		return nil
	}
	return c.inherit()
}

// ready says that this node leads, and knows what is committed.
func (c *core) ready() {
	c.view.Leading, c.view.Leader = true, c.node
	c.isr.Note()
}

// inherit takes note of what the log holds beyond what is known to be
// committed: it is proposed again with the first entry of the new term.
func (c *core) inherit() error {
	c.view.Next = c.tail.end
	c.producers.DropProposed()
	if c.tail.old > c.view.Applied {
		var list []persistence.Entry
		err := c.log.Entries(c.view.HW, func(e persistence.Entry) bool {
			if e.Index > c.view.Applied && e.Index <= c.tail.old {
				list = append(list, e)
			}
			return e.Index < c.tail.old
		})
		if err != nil {
			return fmt.Errorf("become leader: %w", err)
		}
		for _, e := range list {
			b, err := c.log.Read(e, nil)
			if err != nil {
				return fmt.Errorf("become leader: %w", err)
			}
			c.producers.Proposed(record.Batch(b).BaseOffset(), b, c.view.Now)
			record.PutBuffer(b)
		}
	}
	for i := range c.tail.list {
		if u := &c.tail.list[i]; u.bytes > 0 {
			c.producers.Proposed(u.base, u.head[:u.bytes], c.view.Now)
		}
	}
	return nil
}

// depose ends what only a leader can do.
func (c *core) depose() {
	c.check.SkippedTo = 0
	c.view.Leading = false
	c.producers.DropProposed()
	for i, p := range c.pending {
		c.pending[i] = nil
		if p == nil {
			continue
		}
		p.opened, p.index = c.view.Ticks, c.tail.at(p.base, uint64(p.epoch)+1)
		c.open = append(c.open, p)
	}
	c.pending = c.pending[:0]
	for i, p := range c.repeats {
		c.repeats[i] = nil
		if p != nil {
			c.refuse(p, ErrInterrupted)
		}
	}
	c.repeats = c.repeats[:0]
	c.dropAsked()
	c.reassign.EndTransfer(nil)
}

// dropAsked sends those to the next leader who have asked this one for anything but an append.
func (c *core) dropAsked() {
	c.dropHeld()
	c.heads.Drop()
	c.mirror.Drop()
	c.trims.Drop(ErrNotLeader)
	c.confirms.Drop(ErrNotLeader)
	c.reassign.Abort(ErrNotLeader)
}

// noteSkip is called by a new leader whose log ended at end.
func (c *core) noteSkip(end record.Offset) {
	if next := c.member.State().Next(); c.view.Leads && next > end {
		c.check.SkippedTo, c.check.GapKnownAt = next, c.view.Now
	}
}

// noteUnclean follows each new Status.
func (c *core) noteUnclean(unclean bool) {
	if c.view.Unclean && !unclean {
		c.slog.Info("replica caught up with the leader", "partition", c.id.String())
	}
	c.view.Unclean = unclean
	c.serving.Store(!unclean)
}

// skipRemovedOffsets has a leader continue after the offsets of a removed partition with its number, and
// reports whether it has proposed that gap. It precedes the first append, and the first fetch.
func (c *core) skipRemovedOffsets() bool {
	ends := c.config.Load().removedEnds
	if ends == nil || int(c.id.Index) >= len(*ends) {
		return false
	}
	end := (*ends)[c.id.Index]
	if c.view.Next >= end || !c.view.Leading || c.mirrorMode() != NotMirror || c.tier.AwaitsTier() {
		return false
	}
	end += c.view.Next // a log that was lost and begun again has the gap of that loss below end
	return c.mirror.ProposeGap(end) == nil && c.view.Next == end
}
