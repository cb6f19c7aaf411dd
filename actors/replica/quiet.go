package replica

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// A group in which nothing happens falls quiet: its leader sees that everyone
// has everything, says so, and from then on nobody ticks. The nodes watch each
// other all the same: when the leader's node is gone its followers hear of it
// from their exchange, and stand in turn. Any message wakes whom it reaches.

// stillness is what a member knows of the quiet.
type stillness struct {
	on    bool
	calm  int // ticks since something happened
	ticks int
	// down are the nodes that cannot be reached.
	down map[uint64]bool
	// campaign is the number of ticks until the member campaigns, because the
	// leader's node is gone; 0: it does not. More are the times it tries again.
	campaign, more int
	campaignIn     uint64 // the term in which it was planned
	// asked are the reads that are to be confirmed without an end of the quiet, and
	// waited the ticks since.
	asked, waited int
	// missed are the ticks since a follower that is awake has heard its leader.
	missed int
}

const (
	quietTicks   = 3*electionTicks + 1
	crowdedTicks = 2*heartbeatTick + 1 // in place of quietTicks, see Config.Crowded
	standTicks   = 3                   // between one candidate and the next
	standTimes   = 3
	stuckTicks   = 3 // of electionTicks each
	askedTicks   = 2 // after which an answer has got lost
	missTicks    = 2*heartbeatTick + 1
)

// Quiet says that the member needs no ticks until it has something to do.
func (m *Member) Quiet() bool { return m.still.on && m.still.asked == 0 }

// wake ends the quiet.
func (m *Member) wake() { m.still.on, m.still.calm, m.still.asked, m.still.missed = false, 0, 0, 0 }

// tickAsked ends the quiet where reads are not confirmed: only heartbeats ask again.
func (m *Member) tickAsked() {
	if m.still.asked == 0 {
		return
	}
	if m.still.waited++; m.still.waited >= askedTicks {
		m.wake()
	}
}

// tickMissed wakes a leader that may be quiet while this follower is not: a
// message that was sent before the quiet and came after it is enough for that. The
// follower would miss its leader, and have another elected.
func (m *Member) tickMissed() {
	if m.still.missed++; m.lead != raft.None && m.still.missed%missTicks == 0 {
		m.say(&raftpb.Message{Type: msgWake.Enum(), To: &m.lead})
	}
}

// stir is wake for a message of raft's. What a follower answered before it fell
// quiet says nothing new, and a leader that only asks whether it leads brings none.
func (m *Member) stir(msg *raftpb.Message) {
	late := msg.GetType() == raftpb.MsgHeartbeatResp || msg.GetType() == raftpb.MsgAppResp && !msg.GetReject()
	beat := msg.GetType() == raftpb.MsgHeartbeat
	if msg.GetFrom() == m.lead {
		m.still.missed = 0
	}
	switch {
	case m.still.on && beat && len(msg.GetContext()) > 0 && msg.GetTerm() == m.term && msg.GetFrom() == m.lead:
	case m.still.on && !(late && m.Leading()):
		m.wake()
	case !late && !beat:
		m.still.calm = 0
	}
}

// tickStill is a tick of a member that is awake.
func (m *Member) tickStill() {
	s := &m.still
	m.tickCampaign()
	if !m.Leading() {
		m.tickMissed()
		if m.lead == raft.None && s.missed > 2*electionTicks && m.Idle() && m.stranded() {
			s.on = true
		}
		return
	}
	m.urge()
	s.ticks++
	if s.ticks%electionTicks == 0 {
		m.unstick()
	}
	if s.calm++; s.calm < crowdedTicks || s.calm < quietTicks && (m.conf.Crowded == nil || !m.conf.Crowded()) {
		return
	}
	// A heartbeat that arrives after msgQuiet wakes the followers again. So one that is due
	// gets a tick's head start, or at least goes first.
	if s.calm%2 == 1 && m.node.HasReady() {
		return
	}
	if m.collect(); m.failed != nil || !m.Leading() {
		return
	}
	if at, ok := m.settled(); ok {
		for _, id := range m.others() {
			if !s.down[id] {
				m.say(&raftpb.Message{Type: msgQuiet.Enum(), To: &id, Term: &m.term, Index: &at, LogTerm: &m.term, Commit: &at})
			}
		}
		s.on = true
	}
}

// tickCampaign campaigns when it is the member's turn. An election that has begun since gets
// more time: on a busy node it takes longer than a turn, and a new campaign would undo it.
func (m *Member) tickCampaign() {
	s := &m.still
	if s.campaign == 0 {
		return
	}
	switch s.campaign--; {
	case s.campaign > 0 || m.lead != raft.None:
	case s.campaignIn != m.term || !m.Idle():
		s.campaign, s.campaignIn = standTicks+m.rand.IntN(standTicks), m.term
	default:
		m.node.Campaign()
		if s.more--; s.more > 0 {
			s.campaign = standTicks
		}
	}
}

// settled says whether the leader has nothing to do, and everyone who can be
// reached has everything up to at.
func (m *Member) settled() (at uint64, ok bool) {
	at, _ = m.state.LastIndex()
	b := m.node.BasicStatus()
	_, conf, _ := m.state.InitialState()
	term, _ := m.state.Term(at)
	if !m.Idle() || b.HardState.GetCommit() != at || b.Applied != at || term != m.term || b.LeadTransferee != raft.None || len(conf.GetVotersOutgoing()) > 0 {
		return at, false
	}
	up := map[uint64]bool{}
	ok = true
	m.node.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		up[id] = p.Match == at
		ok = ok && (up[id] || m.still.down[id])
	})
	return at, ok && quorum(conf.GetVoters(), up)
}

// unstick has a snapshot sent again that has got lost.
func (m *Member) unstick() {
	now := map[uint64]int{}
	m.node.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		if p.State == tracker.StateSnapshot {
			now[id] = m.stuck[id] + 1
		}
	})
	for _, id := range slices.Sorted(maps.Keys(now)) {
		n := now[id]
		if n > stuckTicks {
			now[id] = 0
			m.node.ReportSnapshot(id, raft.SnapshotFailure)
		}
	}
	m.stuck = now
}

// hush is a leader's word that nothing happens any more.
func (m *Member) hush(msg *raftpb.Message) {
	if m.greeting.unclean || msg.GetTerm() < m.term {
		return
	}
	end := m.end()
	b := m.node.BasicStatus()
	if msg.GetTerm() == m.term && msg.GetFrom() == m.lead && m.Idle() && end.Index == msg.GetIndex() && end.Term == msg.GetLogTerm() && b.HardState.GetCommit() == end.Index && m.applied == end.Index {
		m.still.on = true
		return
	}
	from := msg.GetFrom()
	m.say(&raftpb.Message{Type: msgWake.Enum(), To: &from})
}

// unreachable notes that a node is gone. Its followers stand one after the
// other, in another order in each group, so that they do not all stand at once.
func (m *Member) unreachable(id uint64) {
	if m.still.down == nil {
		m.still.down = map[uint64]bool{}
	}
	if m.silent == nil {
		m.silent = map[uint64]bool{}
	}
	m.still.down[id], m.silent[id] = true, true
	if m.Leading() {
		m.node.ReportUnreachable(id)
		if !m.canCommit() {
			m.wake()
		}
		return
	}
	if id != m.lead || m.greeting.unclean {
		return
	}
	m.wake()
	m.node.ForgetLeader()
	if turn, ok := m.inTurn(); ok {
		m.still.campaign, m.still.more, m.still.campaignIn = 1+turn*standTicks+m.rand.IntN(2), standTimes, m.term
	}
}

// canCommit says whether enough voters can be reached.
func (m *Member) canCommit() bool {
	_, conf, _ := m.state.InitialState()
	up := map[uint64]bool{}
	for _, id := range slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing()) {
		up[id] = !m.still.down[id]
	}
	return elects(conf, up)
}

// stranded says that no leader can be elected or found until a peer returns, which wakes the member.
func (m *Member) stranded() bool {
	conf := m.members()
	mayKnowLeader := func(id uint64) bool { return !m.still.down[id] && (!isVoter(conf, id) || !isVoter(conf, m.conf.ID)) }
	return !m.canCommit() && !slices.ContainsFunc(m.contacts(), mayKnowLeader)
}

// inTurn is the member's place among the voters that can be reached.
func (m *Member) inTurn() (turn int, ok bool) {
	_, conf, _ := m.state.InitialState()
	var up []uint64
	for _, id := range conf.GetVoters() {
		if !m.still.down[id] {
			up = append(up, id)
		}
	}
	slices.Sort(up)
	i := slices.Index(up, m.conf.ID)
	if i < 0 {
		return 0, false
	}
	sum := 0
	for _, b := range m.conf.Group {
		sum += int(b)
	}
	return (i + sum) % len(up), true
}

// reachable notes that a node is there again, perhaps another life of it.
func (m *Member) reachable(id uint64) {
	delete(m.still.down, id)
	if slices.Contains(m.contacts(), id) {
		m.wake()
		m.sayHello(id, hello{echo: m.greeting.heard[id].session})
	}
}
