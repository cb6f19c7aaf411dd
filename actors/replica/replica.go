// Package replica is one member of a raft group as a plain struct. Its owner,
// an actor, drives it: it has no goroutine and no clock. What must be written,
// sent and applied comes out of Turn; completions, messages and ticks go in.
//
// A group of one leads from Open on, needs no ticks and writes nothing but
// entries: when it begins it writes its term together with its first entry. It
// does without raft's machine until the group grows, see solo.
package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"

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
	// its owner keeps failing; nil: never. It must not block. See GiveWay.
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

// Member is one member of a group.
type Member struct {
	conf  Config
	state *raftstate.State
	rand  *rand.Rand
	// node is raft's machine. The only member of a group that it leads goes
	// without: solo is set then, and node is not.
	node *raft.RawNode
	solo *solo

	term, lead uint64
	alone      bool
	begun      uint64        // index of the first entry of the term, if it is the leader's, or of what it has begun with
	recreated  bool          // the log was lost, and has begun again; see anewKey
	marked     uint64        // with this entry applied the mark of an unclean member goes; 0: there is none
	skip       record.Offset // the term begins with a leap to there; 0: without
	applied    uint64        // what has come out
	newest     uint64        // what raft knows, whether or not it is on disk
	ledIn      uint64        // the last term in which it led, in this run
	begunTerm  uint64        // the first entry of this term is on disk, or will be before it is answered for
	changing   int           // changes of members that are on their way to the disk
	changeAt   uint64        // index of the last change of members that came into the log under this leader
	confIndex  uint64        // of the change by which the members are what they are
	// uncommitted are the bytes that were proposed in this term and have not come
	// out. Raft's own count would drop a part of a proposal.
	uncommitted int

	// ownLog: the log was begun when nobody else had a say. If others lead now it is from
	// an old copy, and may have gone on alone since, in terms that they had, too: no term
	// tells which of its entries are theirs.
	ownLog bool

	greeting greeting
	foreign  reign // it is not listened to, see agrees
	rival    reign // it was told of, see usurps
	still    stillness
	fitness  fitness
	stall    stall
	sparse   sparseState
	stuck    map[uint64]int // how long a member has been waiting for a snapshot
	// silent are the members that have not answered since their node was gone: what
	// they had once may not be there any more.
	silent  map[uint64]bool
	offline map[uint64]bool // see PeerOffline
	// givenUp are the members whose disks will not come back, until all know that they
	// are none any more; buried is the term in which that was proposed.
	givenUp []uint64
	buried  uint64

	flight   []*Write          // submitted, in order
	pending  persistence.Write // changes that go with the next entries
	free     []*Write          // to be used again
	prop     raftpb.Message    // a proposal, used again
	entries  []raftpb.Entry    // of prop
	pointers []*raftpb.Entry   // to entries
	out      Output            // see Turn
	given    bool              // out is the owner's
	failed   error             // why the member cannot go on
}

// Write is a write for the store. Its Done is the owner's: it hands the write
// back with Stored.
type Write struct {
	persistence.Write
	Err error // for the owner's use

	entries   []*raftpb.Entry
	own       []*raftpb.Entry // the memory of entries, if it is the write's
	responses []*raftpb.Message
	members   bool // it changes who the members are
	done      bool
}

// Output is what a turn yields. It is valid until the next one.
type Output struct {
	Writes    []*Write          // to submit, in this order
	Messages  []*raftpb.Message // to other members
	Committed []*raftpb.Entry   // in order; a batch has its offset in its header; a blank one may stand for many
	Reads     []Read
	// Installed replaces what the owner knows; Committed goes on behind it.
	Installed *Snapshot
	// Loss: the member was elected although too few were clean.
	Loss *Loss
}

// Open takes the member up from its log.
func Open(c Config) (*Member, error) {
	state, err := raftstate.Open(c.Log, c.ID, c.Founders)
	if err != nil {
		return nil, err
	}
	if c.Unclean {
		state.Doubt()
	}
	if c.Records == nil {
		c.Records = func([]byte) (int, int64) { return 0, 0 }
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	m := &Member{conf: c, state: state}
	m.chance()
	if err := m.loadConfIndex(); err != nil {
		return nil, fmt.Errorf("replica of %s: %w", c.Log.Name(), err)
	}
	if err := m.bereave(); err != nil {
		return nil, fmt.Errorf("replica of %s: %w", c.Log.Name(), err)
	}
	m.alone = m.state.Alone()
	hard, _, _ := state.InitialState()
	m.term = hard.GetTerm()
	first, _ := state.FirstIndex()
	last, _ := state.LastIndex()
	if c.Applied != All {
		state.Committed(c.Applied)
	}
	applied := max(min(c.Applied, state.Commit()), first-1)
	if c.Applied == All && state.Commit() < last && m.alone {
		return nil, fmt.Errorf("replica of %s: the log ends at %d and is committed to %d", c.Log.Name(), last, state.Commit())
	}
	m.applied, m.newest, m.begunTerm = applied, last, c.Log.LastEntry().Term
	if err := m.greet(); err != nil {
		return nil, fmt.Errorf("replica of %s: %w", c.Log.Name(), err)
	}
	if m.alone && !c.machine && !m.greeting.unclean && len(m.givenUp) == 0 {
		if ok, err := m.begin(applied); ok || err != nil {
			return m, err
		}
	}
	return m, m.build(m.storage(), applied)
}

// chance begins the member's own chances.
func (m *Member) chance() {
	seed := m.conf.Seed
	for seed == 0 {
		seed = rand.Uint64()
	}
	m.rand = rand.New(rand.NewPCG(seed, m.conf.ID))
}

// build makes raft's machine.
func (m *Member) build(storage raft.Storage, applied uint64) (err error) {
	m.node, err = raft.NewRawNode(&raft.Config{
		ID: m.conf.ID, Storage: storage, Applied: applied, AsyncStorageWrites: true,
		ElectionTick: electionTicks, HeartbeatTick: heartbeatTick,
		MaxSizePerMsg: messageBytes, MaxCommittedSizePerReady: math.MaxUint64,
		MaxInflightMsgs: flightMax, MaxInflightBytes: flightBytes,
		CheckQuorum: true, PreVote: true, DisableProposalForwarding: true, StepDownOnRemoval: true,
		Logger: logger{m.conf.Logger.With("log", m.conf.Log.Name())},
	})
	if err != nil {
		return fmt.Errorf("replica of %s: %w", m.conf.Log.Name(), err)
	}
	return nil
}

// Alone says whether the member leads as the only one of its group: it needs no
// ticks. One of whose group others were given up is not alone before that is
// committed: like any new leader it has to find out where its term begins.
func (m *Member) Alone() bool { return m.alone && m.Leading() && len(m.givenUp) == 0 }

// sole says whether nobody else has a say in the group, as far as a log tells that
// is all there.
func (m *Member) sole() bool { return m.alone && !m.greeting.unclean }

// Leading says whether the member leads.
func (m *Member) Leading() bool { return m.lead == m.conf.ID }

// Leader is the member that leads, 0 if none is known.
func (m *Member) Leader() uint64 { return m.lead }

// Term is the current term.
func (m *Member) Term() uint64 { return m.term }

// State is what the member remembers. It is read and compacted by the owner only.
func (m *Member) State() *raftstate.State { return m.state }

// Idle says that no write is on its way.
func (m *Member) Idle() bool { return len(m.flight) == 0 }

// Propose hands entries to the group, in their order: all of them or none.
//
// While the member is alone the slices are used as they are and must not change
// until their entries come out as committed. In a group of several raft takes a
// copy, since a follower that is behind may need it longer than whoever proposed:
// they may be used again at once. Turn has to be called next.
func (m *Member) Propose(data ...[]byte) error {
	if !m.Leading() {
		return ErrNotLeader
	}
	if m.solo != nil {
		m.solo.queue = append(m.solo.queue, data...)
		return nil
	}
	size := 0
	for _, b := range data {
		size += len(b)
	}
	if m.uncommitted > 0 && m.uncommitted+size > uncommittedMax {
		return fmt.Errorf("propose to %s: %w", m.conf.Log.Name(), ErrBusy)
	}
	m.wake()
	// A message to a follower is made of each part at once.
	for len(data) > 0 {
		n, bytes := 0, 0
		for n < len(data) && (n == 0 || bytes+len(data[n]) <= messageBytes) {
			bytes += len(data[n])
			n++
		}
		if err := m.propose(data[:n]); err != nil { // it refuses the first part, or none
			return fmt.Errorf("propose to %s: %w: %w", m.conf.Log.Name(), ErrNotLeader, err)
		}
		data = data[n:]
	}
	m.uncommitted += size
	return nil
}

func (m *Member) propose(data [][]byte) error {
	if n := len(data); cap(m.entries) < n {
		m.entries, m.pointers = make([]raftpb.Entry, n), make([]*raftpb.Entry, n)
		for i := range m.entries {
			m.pointers[i] = &m.entries[i]
		}
	}
	for i, b := range data {
		m.entries[i].Data = b
	}
	m.prop.Type, m.prop.From, m.prop.Entries = raftpb.MsgProp.Enum(), &m.conf.ID, m.pointers[:len(data)]
	err := m.node.Step(&m.prop)
	for i := range data {
		m.entries[i].Data = nil
	}
	return err
}

// ProposeMembers proposes a change of the group's members. Turn has to be called
// next.
func (m *Member) ProposeMembers(c *raftpb.ConfChangeV2) error {
	if !m.Leading() {
		return ErrNotLeader
	}
	if m.solo != nil {
		m.solo.change(c)
		return nil
	}
	m.wake()
	if err := m.node.ProposeConfChange(c); err != nil {
		return fmt.Errorf("propose to %s: %w: %w", m.conf.Log.Name(), ErrNotLeader, err)
	}
	return nil
}

// Step takes a message of another member, or what the exchange has to say. Turn
// has to be called next.
func (m *Member) Step(msg *raftpb.Message) {
	m.heardOf(msg.GetFrom())
	if m.solo != nil {
		switch t := msg.GetType(); {
		case t == raftpb.MsgHeartbeat && msg.GetTerm() <= m.term, t == raftpb.MsgPreVote, t == msgHello && asks(msg):
			m.sayHello(msg.GetFrom(), hello{answer: true}) // the other node hears of this one's store: it may be an old copy
		case t < msgReachable && t != raftpb.MsgUnreachable, t == msgStale:
			m.solo.step(msg)
		}
		return
	}
	if m.sparse.storing != nil && m.withholds(msg) {
		return
	}
	switch msg.GetType() {
	case msgTick:
		m.Tick()
	case raftpb.MsgUnreachable:
		m.unreachable(msg.GetFrom())
	case msgReachable:
		m.reachable(msg.GetFrom())
	case msgStale:
		m.doubt("the data directory is an old copy")
	case msgHello:
		m.meet(msg)
	case msgWelcome:
		m.welcome(msg)
	case msgQuiet:
		m.hush(msg)
	case msgWake:
		m.wake()
	default:
		m.step(msg)
	}
}

// step takes a message of raft's.
func (m *Member) step(msg *raftpb.Message) {
	if !m.admits(msg) {
		m.introduce(msg)
		return
	}
	if m.foreign == (reign{msg.GetFrom(), msg.GetTerm()}) || m.usurps(msg) || !m.fits(msg) || !m.agrees(msg) {
		return
	}
	m.stir(msg)
	if m.declines(msg) || m.sparse.intercept(msg) {
		return
	}
	if t := msg.GetType(); t == raftpb.MsgAppResp || t == raftpb.MsgHeartbeatResp {
		delete(m.silent, msg.GetFrom())
	}
	m.borrow(msg)
	m.node.Step(msg)
}

// Tick lets time pass: a tenth of the time after which a leader is missed. Turn
// has to be called next.
func (m *Member) Tick() {
	if m.node == nil || m.sparse.storing != nil {
		return
	}
	if m.greeting.unclean {
		m.tickUnclean()
		return
	}
	if m.still.on {
		m.tickAsked()
		return
	}
	m.tickStall()
	m.tickRaft()
	m.tickSeek()
	if m.conf.First && m.term == 0 {
		m.greeting.all = true // who was not there yet has not heard the last hello
	}
	m.tickStill()
}

// Stored takes back a write that is on disk. They come in any order that the
// store gives them.
func (m *Member) Stored(w *Write) {
	w.done = true
	for len(m.flight) > 0 && m.flight[0].done {
		first := m.flight[0]
		n := copy(m.flight, m.flight[1:])
		m.flight[n] = nil
		m.flight = m.flight[:n]
		m.state.Stored(&first.Write, first.entries)
		if first.members {
			m.changing--
		}
		if m.solo != nil {
			m.solo.committed = append(m.solo.committed, first.entries...)
		}
		if m.planted(commitEarly) && m.Leading() {
			m.renew()
			m.out.Committed = append(m.out.Committed, first.entries...)
		}
		m.answer(first.responses)
		m.reuse(first)
	}
}

// What is kept for reuse follows the current load. Else each member would in time hold the
// memory of its worst burst.
const (
	freeWrites   = 8
	spareAppends = 8
)

func (m *Member) reuse(w *Write) {
	keep := len(m.free) < freeWrites && cap(w.Appends) <= spareAppends+4*len(w.Appends)
	clear(w.Appends)
	clear(w.Sets)
	w.Appends, w.Sets, w.Deletes, w.Trims, w.Strict, w.Direct = w.Appends[:0], w.Sets[:0], nil, nil, false, false
	clear(w.own)
	w.entries, w.own, w.responses, w.members, w.done = nil, w.own[:0], nil, false, false
	if keep {
		m.free = append(m.free, w)
	}
}

// RecordsOfBatch is the Records of groups whose entries are RecordBatches.
func RecordsOfBatch(data []byte) (count int, maxTime int64) {
	b := record.Batch(data)
	return int(b.LastOffsetDelta()) + 1, b.MaxTimestamp()
}
