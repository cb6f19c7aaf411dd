package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// A group in which nothing happens falls quiet: its leader sees that everyone
// has everything, says so, and from then on nobody ticks. The nodes watch each
// other all the same: when the leader's node is gone its followers hear of it
// from their exchange, and stand in turn. Any message wakes whom it reaches.

// quiescence decides when the member needs no ticks, and who campaigns when there are none. Invariants:
//
//   - A leader falls quiet only when all is committed and applied, and every member that can be reached has it.
//     Those must be a majority: without ticks it would never step down.
//   - A follower falls quiet only at its leader's word and with the same log, or when it is stranded.
//   - An unclean member is never quiet.
type quiescence struct {
	*env
	writer    *writer
	peers     *reachability
	handshake *handshake

	on   bool
	calm int // ticks since something happened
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
	askedTicks   = 2 // after which an answer has got lost
	missTicks    = 2*heartbeatTick + 1
)

// wake ends the quiet.
func (q *quiescence) wake() { q.on, q.calm, q.asked, q.missed = false, 0, 0, 0 }

// ask notes a read that is to be confirmed, until it is answered.
func (q *quiescence) ask() {
	if q.on {
		q.asked++
		q.waited = 0
	}
}

func (q *quiescence) answered() { q.asked = max(q.asked-1, 0) }

// tickAsked ends the quiet where reads are not confirmed: only heartbeats ask again.
func (q *quiescence) tickAsked() {
	if q.asked == 0 {
		return
	}
	if q.waited++; q.waited >= askedTicks {
		q.wake()
	}
}

// tickFollower wakes a leader that may be quiet while this follower is not: a
// message that was sent before the quiet and came after it is enough for that. The
// follower would miss its leader, and have another elected. A stranded one falls quiet.
func (q *quiescence) tickFollower() {
	if q.missed++; q.node.lead != raft.None && q.missed%missTicks == 0 {
		q.out.say(&raftpb.Message{Type: msgWake.Enum(), To: &q.node.lead})
	}
	if q.node.lead == raft.None && q.missed > 2*electionTicks && q.writer.idle() && q.stranded() {
		q.on = true
	}
}

// stir is wake for a message of raft's. What a follower answered before it fell
// quiet says nothing new, and a leader that only asks whether it leads brings none.
func (q *quiescence) stir(msg *raftpb.Message) {
	late := msg.GetType() == raftpb.MsgHeartbeatResp || msg.GetType() == raftpb.MsgAppResp && !msg.GetReject()
	beat := msg.GetType() == raftpb.MsgHeartbeat
	if msg.GetFrom() == q.node.lead {
		q.missed = 0
	}
	switch {
	case q.on && beat && len(msg.GetContext()) > 0 && msg.GetTerm() == q.node.term && msg.GetFrom() == q.node.lead:
	case q.on && !(late && q.node.leading()):
		q.wake()
	case !late && !beat:
		q.calm = 0
	}
}

// tickLeader reports whether nothing has happened for long enough to announce the quiet.
func (q *quiescence) tickLeader() bool {
	if q.calm++; q.calm < crowdedTicks || q.calm < quietTicks && (q.conf.Crowded == nil || !q.conf.Crowded()) {
		return false
	}
	// A heartbeat that arrives after msgQuiet wakes the followers again. So one that is due
	// gets a tick's head start, or at least goes first.
	return q.calm%2 == 0 || !q.node.HasReady()
}

// announce has the group fall quiet if it is settled. Raft has no work pending.
func (q *quiescence) announce() {
	if at, ok := q.settled(); ok {
		for _, id := range q.handshake.others() {
			if !q.peers.down[id] {
				q.out.say(&raftpb.Message{Type: msgQuiet.Enum(), To: &id, Term: &q.node.term, Index: &at, LogTerm: &q.node.term, Commit: &at})
			}
		}
		q.on = true
	}
}

// tickCampaign campaigns when it is the member's turn. An election that has begun since gets
// more time: on a busy node it takes longer than a turn, and a new campaign would undo it.
func (q *quiescence) tickCampaign() {
	if q.campaign == 0 {
		return
	}
	switch q.campaign--; {
	case q.campaign > 0 || q.node.lead != raft.None:
	case q.campaignIn != q.node.term || !q.writer.idle():
		q.campaign, q.campaignIn = standTicks+q.rand.IntN(standTicks), q.node.term
	default:
		q.node.Campaign()
		if q.more--; q.more > 0 {
			q.campaign = standTicks
		}
	}
}

// settled says whether the leader has nothing to do, and everyone who can be
// reached has everything up to at.
func (q *quiescence) settled() (at uint64, ok bool) {
	at, _ = q.state.LastIndex()
	b := q.node.BasicStatus()
	conf := confOf(q.state)
	term, _ := q.state.Term(at)
	if !q.writer.idle() || b.HardState.GetCommit() != at || b.Applied != at || term != q.node.term || b.LeadTransferee != raft.None || len(conf.GetVotersOutgoing()) > 0 {
		return at, false
	}
	up := map[uint64]bool{}
	ok = true
	q.node.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		up[id] = p.Match == at && !q.peers.down[id]
		ok = ok && (up[id] || q.peers.down[id])
	})
	return at, ok && quorum(conf.GetVoters(), up)
}

// hush is a leader's word that nothing happens any more.
func (q *quiescence) hush(msg *raftpb.Message) {
	if q.handshake.unclean || msg.GetTerm() < q.node.term {
		return
	}
	end := endOf(q.state)
	b := q.node.BasicStatus()
	if msg.GetTerm() == q.node.term && msg.GetFrom() == q.node.lead && q.writer.idle() && end.Index == msg.GetIndex() && end.Term == msg.GetLogTerm() && b.HardState.GetCommit() == end.Index && q.node.applied == end.Index {
		q.on = true
		return
	}
	from := msg.GetFrom()
	q.out.say(&raftpb.Message{Type: msgWake.Enum(), To: &from})
}

// unreachable acts on a node that is gone. Its followers stand one after the
// other, in another order in each group, so that they do not all stand at once.
func (q *quiescence) unreachable(id uint64) {
	if q.node.leading() {
		q.node.ReportUnreachable(id)
		if !q.peers.canCommit(confOf(q.state)) {
			q.wake()
		}
		return
	}
	if id != q.node.lead || q.handshake.unclean {
		return
	}
	q.wake()
	q.node.ForgetLeader()
	if turn, ok := q.peers.inTurn(confOf(q.state), q.conf.ID, q.conf.Group); ok {
		q.campaign, q.more, q.campaignIn = 1+turn*standTicks+q.rand.IntN(2), standTimes, q.node.term
	}
}

// stranded says that no leader can be elected or found until a peer returns, which wakes the member.
func (q *quiescence) stranded() bool {
	conf := q.handshake.members()
	mayKnowLeader := func(id uint64) bool { return !q.peers.down[id] && (!isVoter(conf, id) || !isVoter(conf, q.conf.ID)) }
	return !q.peers.canCommit(confOf(q.state)) && !slices.ContainsFunc(q.handshake.contacts(), mayKnowLeader)
}
