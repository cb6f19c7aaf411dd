package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// A leader whose heartbeats arrive but whose entries do not would lead for ever, and no follower
// can catch up for a transfer. So it offers leadership to one as it is: a MsgTimeoutNow with a
// context. The follower declines if it has been writing, as then the delay is its own.

const (
	// stallTicks is how long a leader may commit nothing. The transport gets around a broken link sooner.
	stallTicks = 6 * electionTicks
	// offerTicks is the time between offers. Raft forgets who is active every electionTicks, so it is no divisor of that.
	offerTicks = 3
	// starvedTicks is how long a follower must have had nothing to write to accept.
	starvedTicks = 3 * electionTicks
	// abstainTicks is how long the deposed leader refuses to lead again. By then Config.Stalled has taken effect.
	abstainTicks = 3 * electionTicks
)

// stall counts ticks without progress. A change of leader restarts the count.
type stall struct {
	index   uint64 // a leader's commit index, or a follower's last index
	ticks   int    // since it changed
	offered bool   // in those ticks
	abstain int    // ticks left
}

func (m *Member) tickStall() {
	s := &m.stall
	s.abstain = max(s.abstain-1, 0)
	index, waiting := m.newest, m.Idle()
	if m.Leading() {
		index = m.node.BasicStatus().GetCommit()
		waiting = index < m.newest
	}
	if !waiting || index != s.index {
		*s = stall{index: index, abstain: s.abstain}
		return
	}
	if s.ticks++; m.Leading() && s.ticks >= stallTicks && s.ticks%offerTicks == 0 {
		m.offerLeadership(index)
	}
}

// offerLeadership asks the most up-to-date of the voters that get no entries, if they can elect it.
func (m *Member) offerLeadership(commit uint64) {
	starved := map[uint64]bool{}
	var best []uint64
	var match uint64
	m.node.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		paused := m.conf.Paused != nil && m.conf.Paused(id)
		if id == m.conf.ID || kind == raft.ProgressTypeLearner || !p.RecentActive || paused || p.Match == m.newest {
			return
		}
		starved[id] = true
		if has := min(p.Match, commit); has > match {
			best, match = []uint64{id}, has
		} else if has == match {
			best = append(best, id)
		}
	})
	if len(best) == 0 || !elects(m.members(), starved) {
		return
	}
	m.stall.offered = true
	m.say(&raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), To: &best[m.rand.IntN(len(best))], Term: new(m.term), Context: []byte("stalled")})
}

// declines says that msg asks this member to lead, and that it should not.
func (m *Member) declines(msg *raftpb.Message) bool {
	if msg.GetType() != raftpb.MsgTimeoutNow {
		return false
	}
	offer := len(msg.GetContext()) > 0
	return m.stall.abstain > 0 || offer && (m.stall.ticks < starvedTicks || m.unfit())
}

// endStall takes note of a change of leader.
func (m *Member) endStall() {
	deposed := m.stall.offered
	m.stall = stall{abstain: m.stall.abstain}
	if !deposed {
		return
	}
	m.stall.abstain = abstainTicks
	if m.conf.Stalled != nil {
		m.conf.Stalled()
	}
}
