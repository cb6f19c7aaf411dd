package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Raft replaces only a leader that falls silent. One with a stalled disk still sends heartbeats,
// and one whose owner is stuck while the group is quiescent is not expected to send any. The
// node's watchdog finds both, and calls TransferToFit or sends WakeUp.

const (
	// deferTicks is how long an unfit member leaves an election to the others. Then it
	// campaigns: it may be the only one with every committed entry.
	deferTicks = 5 * electionTicks
	// transferPauseTicks is the time between two attempts. Each blocks proposals for up to electionTicks.
	transferPauseTicks = 2 * electionTicks
)

// fitness counts the ticks that decide when an unfit member acts. Invariant: unfitness alone keeps
// a member from campaigning for deferTicks at most.
type fitness struct {
	*env
	peers      *reachability
	quiescence *quiescence
	stall      *stall

	leaderless int // since a leader was known
	pause      int // until TransferToFit may try again
	// retry is the argument of a TransferToFit that found nobody. Raft forgets who is active once a
	// second, and a watchdog with the same period may always call just after that.
	retry func(id uint64) bool
}

// tickRaft advances raft's timers. idle says that no write is on its way.
func (f *fitness) tickRaft(idle bool) {
	f.pause = max(f.pause-1, 0)
	if f.retry != nil {
		f.transferToFit(f.retry)
		f.retry = nil
	}
	if f.node.lead != raft.None {
		f.leaderless = 0
	} else if f.leaderless++; !idle {
		// A vote counts once it is on disk. If that takes longer than the election timeout
		// on every node, a running timer would end each election before its result.
		return
	}
	f.node.Tick()
}

// defersTo says that msg begins a campaign which this member leaves to fitter ones.
func (f *fitness) defersTo(msg *raftpb.Message) bool {
	return msg.GetType() == raftpb.MsgPreVote && f.leaderless < deferTicks && (f.stall.abstain > 0 || f.conf.unfit())
}

// TransferToFit transfers leadership to the most up-to-date voter that is fit, if one is nearly caught
// up. That needs no write on this node. The owner calls it again and again while it is unfit.
// Turn has to be called next.
func (m *Member) TransferToFit(fit func(id uint64) bool) { m.fitness.transferToFit(fit) }

func (f *fitness) transferToFit(fit func(id uint64) bool) {
	if f.node.RawNode == nil || !f.node.leading() {
		return
	}
	if f.pause > 0 {
		f.quiescence.wake() // only ticks end the pause
		return
	}
	best, match := uint64(raft.None), uint64(0)
	f.node.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		follows := p.State == tracker.StateReplicate && (p.RecentActive || f.quiescence.on) && !f.peers.silent[id]
		if id != f.conf.ID && kind != raft.ProgressTypeLearner && follows && p.Match > match && fit(id) {
			best, match = id, p.Match
		}
	})
	if best != raft.None && match+messagesBehind >= f.node.BasicStatus().GetCommit() {
		f.pause = transferPauseTicks
		f.quiescence.wake()
		f.node.TransferLeader(best)
	} else if !f.quiescence.on { // a quiescent member gets no tick soon
		f.retry = fit
	}
}

// WakeUp is the message that ends the quiescence of member to, sent for a leader that cannot
// send any itself. The member then misses the heartbeats, and campaigns.
func WakeUp(to uint64) *raftpb.Message { return &raftpb.Message{Type: msgWake.Enum(), To: &to} }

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
