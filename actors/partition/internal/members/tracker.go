// Package members owns what a replica knows and does about the other members of its group: who is
// in sync, reassignments, leadership transfers, and the throttle on those that catch up.
package members

import (
	"fmt"
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/raftstate"
	"github.com/sluicehq/sluice/persistence/record"
)

// Raft is what this package uses of a replica.Member.
type Raft interface {
	Status() replica.Status
	Alone() bool
	MembersStored() bool
	Propose(data ...[]byte) error
	ProposeMembers(*raftpb.ConfChangeV2) error
	Transfer(to uint64)
	Resign()
}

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

// Joint says whether a change of voters is under way.
func (s Status) Joint() bool { return len(s.Outgoing) > 0 }

// ISR are the voters that are in sync, without those whose promotion is incomplete.
func ISR(s *Status) []uint64 {
	var in []uint64
	for _, v := range s.Voters {
		if InSync(s, v) && !slices.Contains(s.joining, v) {
			in = append(in, v)
		}
	}
	return in
}

// InSync reports whether a voter is the leader, or had all there was not long ago.
func InSync(s *Status, voter uint64) bool {
	i := slices.IndexFunc(s.Peers, func(p Peer) bool { return p.Node == voter })
	return voter == s.Leader || i >= 0 && s.Peers[i].InSync
}

// Stored are the members of the group as log has them.
func Stored(log raftstate.Log, bootstrapVoters []uint64) (*raftpb.ConfState, error) {
	conf := &raftpb.ConfState{Voters: bootstrapVoters}
	v, ok, err := log.Get(log.StateKey(persistence.KeyConfState))
	if err == nil && ok {
		conf.Reset()
		err = proto.Unmarshal(v, conf)
	}
	if err != nil {
		return nil, fmt.Errorf("members: %w", err)
	}
	return conf, nil
}

// Without returns the nodes of list that are not in minus.
func Without(list, minus []uint64) (rest []uint64) {
	for _, x := range list {
		if !slices.Contains(minus, x) {
			rest = append(rest, x)
		}
	}
	return rest
}

// Tracker finds out who is in sync.
//
//   - It alone makes the Status of a running replica, and never changes one that it has published.
//   - What it remembers of others is of one leader epoch.
type Tracker struct {
	View       *view.View
	Raft       Raft
	Status     *atomic.Pointer[Status]
	MinInSync  func() int         // min.insync.replicas
	LagTicks   func() int         // for how long a follower that had everything counts as in sync
	ISRChanged func()             // is told of each change of a leader's ISR; it may be nil
	Noted      func(unclean bool) // is told of each new Status

	contacts   map[uint64]contact // of the leader with other members
	contactsIn int32              // the epoch that contacts are of
	before     uint64             // what was committed when the status was made last
}

// contact is what the leader remembers of another member.
type contact struct {
	synced            int // the tick at which it had all there was
	heardAt, syncedAt int64
	promotion         promotion
}

// Note recomputes the status.
func (t *Tracker) Note() {
	s := t.Raft.Status()
	conf := s.Conf
	n := &Status{
		Leader: t.View.Leader, Epoch: t.View.Epoch,
		Voters: conf.GetVoters(), Learners: conf.GetLearners(), Outgoing: conf.GetVotersOutgoing(),
		Commit: s.Commit, Last: s.Last, HighWatermark: t.View.HW, LogEnd: t.View.End, Unclean: s.Unclean,
	}
	if t.View.Leads {
		if t.contacts == nil || t.contactsIn != t.View.Epoch { // it may have been elected again, and knows of nobody what they have
			t.contacts = map[uint64]contact{}
			t.contactsIn, t.before = t.View.Epoch, s.Commit
		}
		for _, p := range s.Progress {
			if p.ID == t.View.Node {
				continue
			}
			at, known := t.contacts[p.ID]
			if !known || p.Silent {
				at.heardAt, at.syncedAt = -1, -1
			}
			if p.Active {
				at.heardAt = t.View.Now
			}
			if (p.Active || s.Quiet && !p.Silent) && p.Match >= t.before {
				at.synced, at.syncedAt = t.View.Ticks, t.View.Now
			}
			if at.promotion.pending(s, p) {
				n.joining = append(n.joining, p.ID)
			}
			t.contacts[p.ID] = at
			n.Peers = append(n.Peers, Peer{
				Node: p.ID, Learner: p.Learner, Active: p.Active, Match: p.Match, InSync: at.syncedAt >= 0 && t.View.Ticks-at.synced <= t.LagTicks(),
				HeardAt: at.heardAt, SyncedAt: at.syncedAt,
			})
		}
		t.before = s.Commit
	} else {
		clear(t.contacts)
	}
	if was := t.Status.Swap(n); t.View.Leads && t.ISRChanged != nil && !slices.Equal(ISR(was), ISR(n)) {
		t.ISRChanged()
	}
	t.Noted(s.Unclean)
}

// MinISR is min.insync.replicas, capped at the replica count as in Kafka.
func (t *Tracker) MinISR() int {
	return min(t.MinInSync(), len(t.Status.Load().Voters))
}

// Short says whether fewer replicas are in sync than the topic wants. What is
// known may be a few ticks old; nobody is refused for that.
func (t *Tracker) Short() bool {
	want := t.MinISR()
	few := func() bool {
		s, n := t.Status.Load(), 0
		for _, v := range s.Voters {
			if InSync(s, v) {
				n++
			}
		}
		return n < want
	}
	if want <= 1 || !few() {
		return false
	}
	t.Note()
	return few()
}

// promotion tracks a learner on its way to a voter. The leader applies the change first,
// and until the others have it too, they may be unable to elect a leader without it. A
// full ISR tells operators that a node may go, so the new voter is not reported before.
// min.insync.replicas counts copies, and does not wait for this.
type promotion struct {
	underway bool
	index    uint64 // a member with this entry has the completed change
}

// pending updates the promotion of member p, and reports whether it is incomplete.
func (x *promotion) pending(s replica.Status, p replica.Progress) bool {
	outgoing := s.Conf.GetVotersOutgoing()
	if p.Learner || len(outgoing) > 0 && !slices.Contains(outgoing, p.ID) {
		x.underway = true
	} else if x.underway {
		*x = promotion{index: s.Commit}
	}
	return x.underway || p.Match < x.index
}
