package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/sluicehq/sluice/persistence/record"
)

// Snapshot is the state that a leader sent because it has given back the entries
// that the member lacks. It holds no records: the log goes on, empty, at Start.
type Snapshot struct {
	Index, Term uint64
	// Start is the first offset that the leader has kept, End the offset behind
	// the entry at Index: records in between are not in this log and never will be.
	Start, End record.Offset
	// Data is what the leader's Config.Snapshot gave. It is of a later index: the
	// entries up to there come out as committed all the same.
	Data []byte
	// Write stores the snapshot. The owner adds what it stores of Data before it
	// submits it: both are there after a stop, or neither is.
	Write *Write
}

// Read answers ReadIndex: when the entries up to Index are applied, a read sees
// all that was acknowledged before it was asked for.
type Read struct {
	Context []byte
	Index   uint64
}

// Progress is how far a member is.
type Progress struct {
	ID      uint64
	Match   uint64 // index up to which it is known to have the entries
	Active  bool   // it has answered lately, and since its node was gone
	Silent  bool   // it has not answered since its node was gone
	Learner bool
}

// Status is what a member knows of its group. Only the leader knows progress.
type Status struct {
	Conf                     *raftpb.ConfState // of an unclean member: the latest that it was told of
	Term, Lead, Commit, Last uint64
	Leading, Quiet, Unclean  bool
	Changing                 bool       // it leads, and a change of members in its log is not applied yet
	Transferring             uint64     // leadership is on its way to
	Progress                 []Progress // by ID
}

// Status tells what the member knows of its group.
func (m *Member) Status() Status {
	last, _ := m.state.LastIndex()
	s := Status{Conf: m.handshake.members(), Term: m.node.term, Lead: m.node.lead, Last: last, Leading: m.Leading(), Quiet: m.quiet.on, Unclean: m.handshake.unclean}
	if m.solo != nil {
		s.Commit, s.Progress = last, []Progress{{ID: m.conf.ID, Match: last, Active: true}}
		return s
	}
	basic := m.node.BasicStatus()
	s.Commit, s.Transferring = basic.HardState.GetCommit(), basic.LeadTransferee
	if s.Leading {
		s.Changing = m.node.changeAt > m.node.applied
		m.node.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
			s.Progress = append(s.Progress, Progress{ID: id, Match: p.Match, Active: p.RecentActive && !m.peers.silent[id], Silent: m.peers.silent[id], Learner: kind == raft.ProgressTypeLearner})
		})
	}
	return s
}

// ReadIndex asks from where on a read sees everything: a turn gives the answer,
// with ctx. Without a leader there is none, and who asked asks again. ctx tells
// one question from another. A quiet group stays so, but the member wants ticks
// until the answer is there. Turn has to be called next.
func (m *Member) ReadIndex(ctx []byte) {
	if m.solo != nil {
		m.solo.reads = append(m.solo.reads, ctx)
		return
	}
	m.quiet.ask()
	m.node.ReadIndex(ctx)
}
