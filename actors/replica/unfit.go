package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Raft replaces only a leader that falls silent. One with a stalled disk still sends heartbeats,
// and one whose owner is stuck while the group is quiescent is not expected to send any. The
// node's watchdog finds both, and calls GiveWay or sends WakeUp.

const (
	// deferTicks is how long an unfit member leaves an election to the others. Then it
	// campaigns: it may be the only one with every committed entry.
	deferTicks = 5 * electionTicks
	// giveWayTicks is the time between two attempts. Each blocks proposals for up to electionTicks.
	giveWayTicks = 2 * electionTicks
)

// fitness counts the ticks that decide when an unfit member acts.
type fitness struct {
	leaderless int // since a leader was known
	pause      int // until GiveWay may try again
	// retry is the argument of a GiveWay that found nobody. Raft forgets who is active once a
	// second, and a watchdog with the same period may always call just after that.
	retry func(id uint64) bool
}

// tickRaft advances raft's timers.
func (m *Member) tickRaft() {
	f := &m.fitness
	f.pause = max(f.pause-1, 0)
	if f.retry != nil {
		m.GiveWay(f.retry)
		f.retry = nil
	}
	if m.lead != raft.None {
		f.leaderless = 0
	} else if f.leaderless++; !m.Idle() {
		// A vote counts once it is on disk. If that takes longer than the election timeout
		// on every node, a running timer would end each election before its result.
		return
	}
	m.node.Tick()
}

// defersTo says that msg begins a campaign which this member leaves to fitter ones.
func (m *Member) defersTo(msg *raftpb.Message) bool {
	return msg.GetType() == raftpb.MsgPreVote && m.fitness.leaderless < deferTicks && m.unfit()
}

func (m *Member) unfit() bool { return m.stall.abstain > 0 || m.conf.Unfit != nil && m.conf.Unfit() }

// GiveWay transfers leadership to the most up-to-date voter that is fit, if one is nearly caught
// up. That needs no write on this node. The owner calls it again and again while it is unfit.
// Turn has to be called next.
func (m *Member) GiveWay(fit func(id uint64) bool) {
	if m.node == nil || !m.Leading() {
		return
	}
	if m.fitness.pause > 0 {
		m.wake() // only ticks end the pause
		return
	}
	best, match := uint64(raft.None), uint64(0)
	m.node.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		follows := p.State == tracker.StateReplicate && (p.RecentActive || m.still.on) && !m.silent[id]
		if id != m.conf.ID && kind != raft.ProgressTypeLearner && follows && p.Match > match && fit(id) {
			best, match = id, p.Match
		}
	})
	if best != raft.None && match+messagesBehind >= m.node.BasicStatus().GetCommit() {
		m.fitness.pause = giveWayTicks
		m.Transfer(best)
	} else if !m.still.on { // a quiescent member gets no tick soon
		m.fitness.retry = fit
	}
}

// WakeUp is the message that ends the quiescence of member to, sent for a leader that cannot
// send any itself. The member then misses the heartbeats, and campaigns.
func WakeUp(to uint64) *raftpb.Message { return &raftpb.Message{Type: msgWake.Enum(), To: &to} }
