package partition

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/persistence/record"
)

// ErrSuperseded answers a wish for replicas that a newer one has replaced.
var ErrSuperseded = errors.New("the reassignment was superseded by a newer one")

// Status is what a replica knows of its group.
type Status struct {
	Leader uint64 // 0: none is known
	Epoch  int32
	// Voters decide what is committed; Learners only follow. Joint: a change is
	// under way, and Outgoing decides as well.
	Voters, Learners, Outgoing []uint64
	Commit, Last               uint64 // index of the last committed entry known here, and of the last one
	HighWatermark, LogEnd      record.Offset
	// Unclean: the replica neither votes nor serves until a leader has brought it
	// up to date.
	Unclean bool
	// Peers are the other members, as the leader sees them; none elsewhere.
	Peers []Peer

	joining []uint64 // see promotion
}

// Peer is another member of the group.
type Peer struct {
	Node    uint64
	Learner bool
	Active  bool   // it was heard lately
	Match   uint64 // index of the last entry that it is known to have
	InSync  bool   // it had all there was not long ago
	// HeardAt is when it was heard last, SyncedAt when it had all there was; ms
	// since the epoch, by ticks, -1: not since this node leads.
	HeardAt, SyncedAt int64
}

// contact is what the leader remembers of another member.
type contact struct {
	synced            int // the tick at which it had all there was
	heardAt, syncedAt int64
	promotion         promotion
}

// Joint says whether a change of voters is under way.
func (s Status) Joint() bool { return len(s.Outgoing) > 0 }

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
				a.core.note()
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
func (r Ref) InSync() []uint64 { return r.p.status.Load().isr() }

func (s *Status) isr() []uint64 {
	var in []uint64
	for _, v := range s.Voters {
		if s.inSync(v) && !slices.Contains(s.joining, v) {
			in = append(in, v)
		}
	}
	return in
}

func (s *Status) inSync(voter uint64) bool {
	i := slices.IndexFunc(s.Peers, func(p Peer) bool { return p.Node == voter })
	return voter == s.Leader || i >= 0 && s.Peers[i].InSync
}

// short says whether fewer replicas are in sync than the topic wants. What is
// known may be a few ticks old; nobody is refused for that.
func (c *core) short() bool {
	want := c.minISR()
	few := func() bool {
		s, n := c.status.Load(), 0
		for _, v := range s.Voters {
			if s.inSync(v) {
				n++
			}
		}
		return n < want
	}
	if want <= 1 || !few() {
		return false
	}
	c.note()
	return few()
}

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
		do:   func(a *Actor) { a.core.retarget(wanted, following, done) },
		fail: func(err error) { done(fmt.Errorf("replicas of %s: %w", r.p.ID, err)) },
	})
}

// Transfer has the leader hand over to another voter. done is told when it leads
// no more, or why it still does.
func (r Ref) Transfer(to uint64, done func(error)) {
	r.call(call{
		do:   func(a *Actor) { a.core.transfer(to, done) },
		fail: func(err error) { done(fmt.Errorf("transfer %s to %d: %w", r.p.ID, to, err)) },
	})
}
