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

// stall counts ticks without progress. A change of leader restarts the count. Invariant: a leader
// that is deposed after an offer refuses to lead for abstainTicks.
type stall struct {
	*env

	index   uint64 // a leader's commit index, or a follower's last index
	ticks   int    // since it changed
	offered bool   // in those ticks
	abstain int    // ticks left
}

// tick takes the members, and whether no write is on its way.
func (s *stall) tick(conf *raftpb.ConfState, idle bool) {
	s.abstain = max(s.abstain-1, 0)
	index, waiting := s.node.newest, idle
	if s.node.leading() {
		index = s.node.BasicStatus().GetCommit()
		waiting = index < s.node.newest
	}
	if !waiting || index != s.index {
		s.index, s.ticks, s.offered = index, 0, false
		return
	}
	if s.ticks++; s.node.leading() && s.ticks >= stallTicks && s.ticks%offerTicks == 0 {
		s.offerLeadership(conf, index)
	}
}

// offerLeadership asks the most up-to-date of the voters that get no entries, if they can elect it.
func (s *stall) offerLeadership(conf *raftpb.ConfState, commit uint64) {
	starved := map[uint64]bool{}
	var best []uint64
	var match uint64
	s.node.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		paused := s.conf.Paused != nil && s.conf.Paused(id)
		if id == s.conf.ID || kind == raft.ProgressTypeLearner || !p.RecentActive || paused || p.Match == s.node.newest {
			return
		}
		starved[id] = true
		if has := min(p.Match, commit); has > match {
			best, match = []uint64{id}, has
		} else if has == match {
			best = append(best, id)
		}
	})
	if len(best) == 0 || !elects(conf, starved) {
		return
	}
	s.offered = true
	s.out.say(&raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), To: &best[s.rand.IntN(len(best))], Term: new(s.node.term), Context: []byte("stalled")})
}

// declines says that msg asks this member to lead, and that it should not.
func (s *stall) declines(msg *raftpb.Message) bool {
	if msg.GetType() != raftpb.MsgTimeoutNow {
		return false
	}
	offer := len(msg.GetContext()) > 0
	return s.abstain > 0 || offer && (s.ticks < starvedTicks || s.conf.unfit())
}

// led takes note of a change of leader.
func (s *stall) led() {
	deposed := s.offered
	s.index, s.ticks, s.offered = 0, 0, false
	if !deposed {
		return
	}
	s.abstain = abstainTicks
	if s.conf.Stalled != nil {
		s.conf.Stalled()
	}
}
