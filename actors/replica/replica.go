package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/raftstate"
	"github.com/sluicehq/sluice/persistence/record"
)

var (
	// ErrNotLeader answers proposals to a member that does not lead, or is about
	// to hand over.
	ErrNotLeader = errors.New("not the leader")
	// ErrElsewhere says that the leader's log is another one in what this member has
	// applied: a loss took that from the others. The log has to begin anew, and with it
	// who the members are.
	ErrElsewhere = errors.New("applied entries diverge from the leader's log")
	// ErrBusy answers proposals that would make too much wait for its commit.
	ErrBusy = errors.New("too many uncommitted bytes: followers are not keeping up")
)

// Config is what a member is made of.
type Config struct {
	ID    uint64 // of this member; 1 or more
	Group Group
	// Founders are the voters of the group's beginning, also for a member that
	// came later: it takes up the changes from there.
	Founders []uint64
	Store    *persistence.Store
	// Log was opened as a raft log. None of its appends is on its way.
	Log raftstate.Log
	// Applied is the index up to which the owner knows the entries: those behind
	// it come out as committed again. All says that it has read the log itself.
	// A state that came with a snapshot may be ahead of the log; if the log is
	// unclean, entries that it knows may be gone, and the log has to go as well.
	Applied uint64
	// Records says of an entry's data how many records it has and the newest
	// time in it, ms; nil: entries have none, and lie outside the offsets.
	Records func(data []byte) (count int, maxTime int64)
	// Snapshot gives the owner's state at the last applied index, for members
	// that lack entries which are not kept any more; nil: there is none.
	Snapshot func() []byte
	// Unclean: what the log has acknowledged may not all be there. The member
	// neither votes nor campaigns until it holds what a leader knows as committed,
	// also if its log says that it is the only one: others may have joined since.
	Unclean bool
	// AcceptLoss: when every voter is there and the clean ones are too few, the
	// one whose log ends last may be elected even if something committed is lost by
	// that. It is so where the flush policy is lazy, and where an operator says so; but
	// not for a log that is empty because its disk is another one.
	AcceptLoss bool
	// Lost, unless nil, is called with each Loss, before the member acts as the leader.
	Lost func()
	// Refill, unless nil, is asked when the member leads a group that has lost its whole log. If it returns
	// an entry, that is proposed in place of the offset gap, which the owner makes once it has the records back.
	Refill func(term uint64) []byte
	// Only says whether nobody else has a replica, whatever the log says; nil: others
	// may. It is asked whenever that matters, and does not block.
	Only func() bool
	// Assigned lists the nodes that should have a replica, whatever the log says; nil: only
	// the log knows. It must not block.
	Assigned func() []uint64
	// Paused says that another member refuses records for now, so a leader does not
	// send it its backlog; nil: none does. It must not block.
	Paused func(id uint64) bool
	// Unfit says that this member should not lead while another can: its disk is slow, or
	// its owner keeps failing; nil: never. It must not block. See TransferToFit.
	Unfit func() bool
	// Stalled is told that the member has transferred leadership because its entries did not reach
	// the followers. It may be nil, and must not block.
	Stalled func()
	// Unreadable is told why the log could not be read; it may be nil. The follower that needs
	// the entry waits until the log is repaired. If the member needs it itself, Turn fails.
	Unreadable func(error)
	// Crowded says that many groups are awake on this node, so that an idle one should become
	// quiescent sooner; nil: never. It must not block.
	Crowded func() bool
	// First: the member stands as soon as it hears another one of a group that has
	// never had a leader; else the first election takes as long as one in which a
	// leader is missed. It is for one member of each group.
	First bool
	// Unused is an offset from which on this node has never seen any given out in
	// the log, also where its log has lost its end; nil: entries have no offsets.
	Unused func() record.Offset
	// Seed is of the member's chances, besides raft's own; 0: any.
	Seed   uint64
	Logger *slog.Logger

	machine bool // raft's machine, also for the only member
	bug     bug  // planted by a test
}

func (c *Config) unfit() bool { return c.Unfit != nil && c.Unfit() }

// All is the Applied of an owner that has read the log to its end.
const All = math.MaxUint64

const (
	electionTicks  = 10
	heartbeatTick  = 2
	messageBytes   = 256 << 10 // of entries in one message
	flightBytes    = 8 << 20   // to one follower
	flightMax      = 64
	uncommittedMax = 64 << 20
	writeBytes     = 8 << 20 // of entries in one write
	writeEntries   = 512
)

// Member is one member of a group. It passes each input to its parts, in order, and
// drives raft's machine.
type Member struct {
	env

	writer     writer
	membership membership
	peers      reachability
	handshake  handshake
	loss       lossRecovery
	leaders    leaderCheck
	quiet      quiescence
	stall      stall
	fitness    fitness
	storage    storage
	sparse     sparseReceiver
	solo       *solo // set while the member goes without raft's machine
}

// Alone says whether the member leads as the only one of its group: it needs no
// ticks. One of whose group others were given up is not alone before that is
// committed: like any new leader it has to find out where its term begins.
func (m *Member) Alone() bool {
	return m.membership.alone && m.Leading() && len(m.membership.lost) == 0
}

// sole says whether nobody else has a say in the group, as far as a log tells that
// is all there.
func (m *Member) sole() bool { return m.membership.alone && !m.handshake.unclean }

// Leading says whether the member leads.
func (m *Member) Leading() bool { return m.node.leading() }

// Leader is the member that leads, 0 if none is known.
func (m *Member) Leader() uint64 { return m.node.lead }

// Term is the current term.
func (m *Member) Term() uint64 { return m.node.term }

// State is what the member remembers. It is read and compacted by the owner only.
func (m *Member) State() *raftstate.State { return m.state }

// Idle says that no write is on its way.
func (m *Member) Idle() bool { return m.writer.idle() }

// Unclean says whether what the member has acknowledged may not all be there.
func (m *Member) Unclean() bool { return m.handshake.unclean }

// Quiet says that the member needs no ticks until it has something to do.
func (m *Member) Quiet() bool { return m.quiet.on && m.quiet.asked == 0 }

// MembersStored says whether it is on disk who the members are: who has left may
// be told then.
func (m *Member) MembersStored() bool { return m.writer.changing == 0 }

// Step takes a message of another member, or what the exchange has to say. Turn
// has to be called next.
func (m *Member) Step(msg *raftpb.Message) {
	m.peers.heardOf(msg.GetFrom())
	if m.solo != nil {
		switch t := msg.GetType(); {
		case t == raftpb.MsgHeartbeat && msg.GetTerm() <= m.node.term, t == raftpb.MsgPreVote, t == msgHello && asks(msg):
			m.handshake.sayHello(msg.GetFrom(), hello{answer: true}) // the other node hears of this one's store: it may be an old copy
		case t < msgReachable && t != raftpb.MsgUnreachable, t == msgStale:
			m.solo.step(msg)
		}
		return
	}
	if m.sparse.storing != nil && m.sparse.withholds(msg) {
		return
	}
	switch msg.GetType() {
	case msgTick:
		m.Tick()
	case raftpb.MsgUnreachable:
		m.peers.setDown(msg.GetFrom())
		m.quiet.unreachable(msg.GetFrom())
	case msgReachable:
		m.reachable(msg.GetFrom())
	case msgStale:
		m.doubt("the data directory is an old copy")
	case msgHello:
		if isHello(msg) {
			m.quiet.wake()
			m.handshake.meet(msg)
		}
	case msgWelcome:
		m.handshake.welcome(msg)
	case msgQuiet:
		m.quiet.hush(msg)
	case msgWake:
		m.quiet.wake()
	default:
		m.step(msg)
	}
}

// step takes a message of raft's.
func (m *Member) step(msg *raftpb.Message) {
	if !m.handshake.admits(msg) {
		m.handshake.introduce(msg)
		return
	}
	if m.leaders.ignores(msg) || m.leaders.usurps(msg, m.handshake.unclean) || !m.fits(msg) || !m.leaders.agrees(msg, m.handshake.unclean) {
		return
	}
	m.quiet.stir(msg)
	if m.stall.declines(msg) || m.sparse.intercept(msg) {
		return
	}
	switch msg.GetType() {
	case raftpb.MsgAppResp:
		m.storage.noteAck(msg.GetFrom(), msg.GetContext())
		m.peers.answered(msg.GetFrom())
	case raftpb.MsgHeartbeatResp:
		m.peers.answered(msg.GetFrom())
	}
	m.handshake.borrow(msg)
	m.node.Step(msg)
}

// fits says whether a heartbeat commits what is there. If it does not, the
// leader was told of an entry that is gone, and nobody has noticed.
func (m *Member) fits(msg *raftpb.Message) bool {
	if msg.GetType() != raftpb.MsgHeartbeat || msg.GetTerm() < m.node.term || msg.GetCommit() <= m.node.newest {
		return true
	}
	m.collect() // what came in this turn counts
	if m.failed != nil || msg.GetCommit() <= m.node.newest {
		return m.failed == nil
	}
	m.doubt(fmt.Sprintf("entry %d was acknowledged to the leader but is missing from the log", msg.GetCommit()))
	return false
}

// doubt makes the member unclean.
func (m *Member) doubt(why string) {
	if m.handshake.unclean {
		m.handshake.forgetDiscarded()
		return
	}
	m.conf.Logger.Warn("replica unclean: it will not vote or lead until it has caught up with a leader", "log", m.conf.Log.Name(), "why", why)
	if m.node.BasicStatus().RaftState != raft.StateFollower { // the vote that it needs may be its own, on its way to the disk
		m.node.stepDown()
	}
	m.quiet.wake()
	m.quiet.campaign, m.storage.ticks = 0, 0
	m.handshake.restart()
}

// reachable notes that a node is there again, perhaps another life of it.
func (m *Member) reachable(id uint64) {
	m.peers.setUp(id)
	if slices.Contains(m.handshake.contacts(), id) {
		m.quiet.wake()
		m.handshake.sayHello(id, hello{echo: m.handshake.heard[id].session})
	}
}

// Tick lets time pass: a tenth of the time after which a leader is missed. Turn
// has to be called next.
func (m *Member) Tick() {
	if m.node.RawNode == nil || m.sparse.storing != nil {
		return
	}
	if m.handshake.unclean {
		m.handshake.tickUnclean()
		return
	}
	if m.quiet.on {
		m.quiet.tickAsked()
		return
	}
	m.stall.tick(m.handshake.members(), m.Idle())
	m.fitness.tickRaft(m.Idle())
	m.handshake.tickSeek()
	m.quiet.tickCampaign()
	if !m.Leading() {
		m.quiet.tickFollower()
		return
	}
	m.urge()
	m.storage.tick()
	if !m.quiet.tickLeader() {
		return
	}
	m.collect()
	if m.failed == nil && m.Leading() {
		m.quiet.announce()
	}
}

// RecordsOfBatch is the Records of groups whose entries are RecordBatches.
func RecordsOfBatch(data []byte) (count int, maxTime int64) {
	b := record.Batch(data)
	return int(b.LastOffsetDelta()) + 1, b.MaxTimestamp()
}
