package replica

import (
	"encoding/binary"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Raft counts on it that what a member has acknowledged is there for ever. After
// damage, after a copy was put back, or after the machine stopped under a lazy
// flush policy it may not be: the member is unclean then. So members say hello
// to each other when they start and when a node can be reached again, and an
// unclean one goes on until it is clean.
//
//   - The leader counts entries as kept by a member that does not have them any
//     more. It steps down when it hears of an unclean one that it has not met
//     before its election, and stands again: whoever leads next learns from the
//     beginning what every member has. Only then is the member welcomed. Until
//     then it takes nothing from a leader.
//   - An unclean member neither votes nor campaigns: those that it has told "I
//     have it" could be outvoted. It is clean when it has what the leader that
//     welcomed it knew as committed.
//   - When every voter has answered its hello and the clean ones are too few to
//     elect one, unclean ones have to vote: for the voter whose log ends last, clean
//     or not. If they could have committed something among themselves they do so only
//     where Config.AcceptLoss or Only says so, and a loss is reported. Offsets that
//     were given out are not used again then: consumers and sinks remember them, and
//     would take new records for old ones. Each voter tells in its hello from
//     where on there was none, and the log goes on there.
//
// Every Open of an unclean member begins a session. A hello counts only when it
// answers one of the session, so that it tells how things are and not how they
// were.

// greeting is what a member knows of hellos.
type greeting struct {
	unclean bool
	session uint64
	ticks   int
	all     bool // hello is to be said to everyone

	// Of an unclean member.
	restored bool // its log is from a backup
	objected bool // learnerObjects has logged why
	heard    map[uint64]hello
	welcomed bool
	minTerm  uint64        // of leaders that may be listened to
	target   uint64        // index with which the member is clean
	silence  int           // ticks since the leader was heard
	best     uint64        // the voter that may be elected although too few are clean
	doubt    bool          // unclean voters may have committed what is gone
	unused   record.Offset // no voter knows of an offset from there on
	stand    int           // ticks until the member campaigns, if it is the best
	// told is the latest term that a voter has told of. The member votes in later ones
	// only: its votes may be gone as well.
	told uint64
	// latest are the members by the latest change that anyone has told of, which
	// the log of this member may have lost.
	latest  *raftpb.ConfState
	changed uint64
	// discarded is the end of the log before a refill, if nothing else was lost; see refill.go.
	discarded *persistence.EntryID

	met map[uint64]meeting // unclean others
	// lent are the votes of unclean others in a term, which may have committed what
	// this member lacks: each with an offset from where on none was given out.
	lent   map[uint64]record.Offset
	lentIn uint64
}

// hello is what a member says of itself.
type hello struct {
	session, echo uint64
	unclean       bool
	answer        bool // wants none
	term          uint64
	logTerm, last uint64
	changed       uint64        // index of the last change of members that it has applied
	votes         bool          // it is a voter by that, and so can stand
	unused        record.Offset // from there on it has never seen an offset given out
}

// meeting is of an unclean member. Before: it was met before the election of the
// leader that this member is.
type meeting struct {
	session uint64
	before  bool
}

const (
	helloTicks = 5
	helloBytes = 17
)

func (m *Member) acceptedKey() []byte { return m.conf.Log.StateKey(persistence.KeyConfState, 'a') }

func (m *Member) uncleanKey() []byte { return persistence.UncleanKey(m.conf.Log) }

// anewKey is set while all that an unclean member has in its log came from others.
func (m *Member) anewKey() []byte { return m.conf.Log.StateKey(persistence.KeyConfState, 'n') }

// greet begins the hellos. That the member is unclean is kept until it is not:
// it may be stopped before.
func (m *Member) greet() error {
	g := &m.greeting
	g.session, g.all, g.met = m.rand.Uint64()|1, true, map[uint64]meeting{}
	reason, marked, err := m.conf.Log.Get(m.uncleanKey())
	if err != nil {
		return err
	}
	if g.unclean = marked || m.conf.Unclean; g.unclean {
		g.heard = map[uint64]hello{}
		m.loadDiscarded(reason)
	}
	accepted, _, err := m.conf.Log.Get(m.acceptedKey())
	if err != nil {
		return err
	}
	g.restored = slices.Equal(accepted, []byte{acceptedByRestore})
	if g.unclean && !marked {
		m.mark(m.uncleanKey())
	}
	if last, _ := m.state.LastIndex(); g.unclean && last == 0 {
		m.mark(m.anewKey())
	}
	return m.findOwn()
}

// findOwn finds out whether the log was begun when nobody else had a say. The members of
// one that is filled again are those of its beginning until it gets to where others came.
func (m *Member) findOwn() error {
	last, _ := m.state.LastIndex()
	_, conf, _ := m.state.InitialState()
	_, anew, err := m.conf.Log.Get(m.anewKey())
	m.recreated = anew || m.greeting.unclean && last == 0
	m.ownLog = soleVoter(conf, m.conf.ID) && !anew && (last > 0 || !m.greeting.unclean)
	return err
}

// mark keeps on disk that what key stands for is so.
func (m *Member) mark(key []byte) {
	w := m.newWrite()
	w.Sets = append(w.Sets, persistence.KV{Key: key, Value: []byte{1}})
	m.submit(w)
}

// doubt makes the member unclean.
func (m *Member) doubt(why string) {
	g := &m.greeting
	if g.unclean {
		m.forgetDiscarded()
		return
	}
	m.conf.Logger.Warn("replica unclean: it will not vote or lead until it has caught up with a leader", "log", m.conf.Log.Name(), "why", why)
	if m.node.BasicStatus().RaftState != raft.StateFollower { // the vote that it needs may be its own, on its way to the disk
		m.stepDown()
	}
	m.ledIn = 0
	*g = greeting{unclean: true, session: m.rand.Uint64() | 1, all: true, heard: map[uint64]hello{}, met: g.met}
	m.still = stillness{down: m.still.down}
	m.mark(m.uncleanKey())
}

// Unclean says whether what the member has acknowledged may not all be there.
func (m *Member) Unclean() bool { return m.greeting.unclean }

// hellos says hello to everyone if it is time. It is called once a turn.
func (m *Member) hellos() {
	g := &m.greeting
	if !g.all {
		return
	}
	g.all = false
	for _, id := range m.contacts() {
		m.sayHello(id, hello{echo: g.heard[id].session})
	}
	m.weigh() // a voter may be the only one
}

// others are the other members of the group, as far as this one knows.
func (m *Member) others() []uint64 {
	conf := m.members()
	ids := slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing(), conf.GetLearners(), conf.GetLearnersNext())
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id uint64) bool { return id == m.conf.ID })
}

func (m *Member) sayHello(to uint64, h hello) {
	b := make([]byte, 1, helloBytes)
	if m.greeting.unclean {
		b[0] |= 1
	}
	if h.answer {
		b[0] |= 2
	}
	b = binary.BigEndian.AppendUint64(b, m.greeting.session)
	b = binary.BigEndian.AppendUint64(b, h.echo)
	end, changed := m.end(), m.confIndex
	_, conf, _ := m.state.InitialState()
	members := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: &changed, ConfState: proto.CloneOf(conf)}}
	m.say(&raftpb.Message{
		Type: msgHello.Enum(), To: &to, Term: &m.term, LogTerm: &end.Term, Index: &end.Index, Commit: new(uint64(m.unused())), Context: b, Snapshot: members,
	})
}

func (m *Member) unused() record.Offset {
	if m.conf.Unused == nil {
		return 0
	}
	return m.conf.Unused()
}

// end is the last entry on disk.
func (m *Member) end() (e persistence.EntryID) {
	e.Index, _ = m.state.LastIndex()
	e.Term, _ = m.state.Term(e.Index)
	return e
}

// say sends a message that is not raft's. What it points to may change later.
func (m *Member) say(msg *raftpb.Message) {
	to, term := msg.GetTo(), msg.GetTerm()
	msg.From, msg.To, msg.Term = &m.conf.ID, &to, &term
	m.out.Messages = append(m.out.Messages, msg)
}

// asks says whether a hello wants an answer.
func asks(msg *raftpb.Message) bool {
	return len(msg.GetContext()) == helloBytes && msg.GetContext()[0]&2 == 0
}

// meet hears a hello.
func (m *Member) meet(msg *raftpb.Message) {
	if len(msg.GetContext()) != helloBytes {
		return
	}
	b := msg.GetContext()
	h := hello{
		unclean: b[0]&1 != 0, answer: b[0]&2 != 0,
		session: binary.BigEndian.Uint64(b[1:]), echo: binary.BigEndian.Uint64(b[9:]),
		term: msg.GetTerm(), logTerm: msg.GetLogTerm(), last: msg.GetIndex(), unused: record.Offset(msg.GetCommit()),
	}
	from := msg.GetFrom()
	m.wake()
	told := msg.GetSnapshot().GetMetadata()
	h.changed, h.votes = told.GetIndex(), isVoter(told.GetConfState(), from)
	m.learn(told)
	if !h.answer {
		m.sayHello(from, hello{answer: true, echo: h.session})
	}
	if g := &m.greeting; g.unclean && (h.echo == g.session || m.planted(staleHellos)) {
		g.heard[from] = h
		m.weigh()
	}
	if h.unclean {
		m.receive(from, h)
	}
	if m.conf.First && m.term == 0 && m.lead == raft.None && !m.greeting.unclean {
		m.node.Campaign()
	}
}

// receive welcomes an unclean member, or makes sure that the next leader does.
func (m *Member) receive(from uint64, h hello) {
	g := &m.greeting
	if g.met[from].session != h.session {
		g.met[from] = meeting{session: h.session}
	}
	switch {
	case !m.Leading() || !slices.Contains(m.others(), from):
	case g.met[from].before || m.planted(staleMatch):
		m.say(&raftpb.Message{
			Type: msgWelcome.Enum(), To: &from, Term: &m.term, Commit: new(max(m.begun, m.node.BasicStatus().HardState.GetCommit())),
			Context: binary.BigEndian.AppendUint64(nil, h.session),
		})
	default:
		m.stepDownPast(h.term) // a restored member is terms ahead, and would depose the next leader too
		m.stand()
	}
}

// leads notes that the member was elected: it knows of nobody what they have.
func (m *Member) leads() {
	g := &m.greeting
	for id, x := range g.met {
		x.before = true
		g.met[id] = x
	}
	if g.unclean && g.doubt || !g.unclean && m.borrowed() {
		m.lost()
		if !m.planted(offsetsAgain) {
			m.skip = g.unused
		}
	}
	if m.state.Void() > 0 {
		m.skip = max(m.skip, m.state.Next())
	}
	if g.unclean {
		m.clean()
	}
	m.ledIn = m.term
}

// stepDown ends the leadership, or a campaign for it, as a message of a later term
// would.
func (m *Member) stepDown() { m.stepDownPast(m.term) }

// stepDownPast is stepDown into a term that is also later than term.
func (m *Member) stepDownPast(term uint64) {
	m.node.Step(&raftpb.Message{Type: raftpb.MsgAppResp.Enum(), From: &m.conf.ID, To: &m.conf.ID, Term: new(max(m.term, term) + 1), Reject: new(true)})
}

// stand has a leader that has stepped down be elected again, without waiting for
// the others to miss it.
func (m *Member) stand() {
	term := m.node.BasicStatus().HardState.GetTerm()
	m.node.Step(&raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), From: &m.conf.ID, To: &m.conf.ID, Term: &term})
}

// Resign ends the leadership in favour of the voter that is furthest, if one is
// near. Turn has to be called next.
func (m *Member) Resign() {
	if m.node == nil || !m.Leading() {
		return
	}
	best, match := uint64(raft.None), uint64(0)
	for _, p := range m.Status().Progress {
		if p.ID != m.conf.ID && !p.Learner && p.Active && !m.still.down[p.ID] && p.Match > match {
			best, match = p.ID, p.Match
		}
	}
	m.wake()
	if best != raft.None && match+messagesBehind >= m.end().Index {
		m.node.TransferLeader(best)
		return
	}
	m.stepDown()
}

// messagesBehind is how many entries behind a member may be to be handed over to.
const messagesBehind = 1024

// welcome lets an unclean member take part in what a leader says.
func (m *Member) welcome(msg *raftpb.Message) {
	g := &m.greeting
	c := msg.GetContext()
	if !g.unclean || g.welcomed || len(c) != 8 || binary.BigEndian.Uint64(c) != g.session {
		return
	}
	g.welcomed, g.minTerm, g.target = true, msg.GetTerm(), msg.GetCommit()
	if m.planted(cureEarly) {
		g.target = 0
	}
	g.silence = 0
}

// admits says whether an unclean member may hear a message of raft's.
func (m *Member) admits(msg *raftpb.Message) bool {
	g := &m.greeting
	if !g.unclean {
		return true
	}
	switch msg.GetType() {
	case raftpb.MsgVote, raftpb.MsgPreVote:
		again := msg.GetType() == raftpb.MsgVote && msg.GetTerm() <= g.told
		return g.best == msg.GetFrom() && !again || m.coversDiscarded(msg) || m.planted(uncleanVotes)
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp:
		return g.best == m.conf.ID
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		if !g.welcomed || msg.GetTerm() < g.minTerm {
			return m.planted(uncleanListens)
		}
		g.silence = 0
		return true
	case raftpb.MsgReadIndexResp:
		return g.welcomed
	}
	return false
}

// introduce says hello to a leader that has not welcomed this unclean member, and to
// who would lead. It may be none of those that the member knows of.
func (m *Member) introduce(msg *raftpb.Message) {
	from, kind := msg.GetFrom(), msg.GetType()
	leads := kind == raftpb.MsgHeartbeat || kind == raftpb.MsgPreVote
	if leads && !m.greeting.welcomed && !slices.Contains(m.others(), from) {
		m.sayHello(from, hello{echo: m.greeting.heard[from].session})
	}
}

// fits says whether a heartbeat commits what is there. If it does not, the
// leader was told of an entry that is gone, and nobody has noticed.
func (m *Member) fits(msg *raftpb.Message) bool {
	if msg.GetType() != raftpb.MsgHeartbeat || msg.GetTerm() < m.term || msg.GetCommit() <= m.newest {
		return true
	}
	m.collect() // what came in this turn counts
	if m.failed != nil || msg.GetCommit() <= m.newest {
		return m.failed == nil
	}
	m.doubt(fmt.Sprintf("entry %d was acknowledged to the leader but is missing from the log", msg.GetCommit()))
	return false
}

// tickUnclean is a tick of an unclean member.
func (m *Member) tickUnclean() {
	g := &m.greeting
	if g.ticks++; g.ticks%helloTicks == 0 {
		g.all = true
	}
	if g.silence++; g.silence == electionTicks {
		m.node.ForgetLeader() // it would not vote for another, were it asked
	}
	if g.best != m.conf.ID {
		return
	}
	if g.stand--; g.stand <= 0 {
		g.stand = electionTicks + m.rand.IntN(electionTicks)
		m.node.Campaign()
	}
}

// learn notes who the members are if that is newer than what is known.
func (m *Member) learn(x *raftpb.SnapshotMetadata) {
	if g := &m.greeting; g.unclean && x.GetIndex() > max(m.confIndex, g.changed) && len(x.GetConfState().GetVoters()) > 0 {
		g.latest, g.changed, g.all = x.GetConfState(), x.GetIndex(), true
		if len(m.givenUp) > 0 {
			g.latest, _ = remaining(g.latest, m.givenUp)
		}
	}
}

// members are the members as far as this one knows.
func (m *Member) members() *raftpb.ConfState {
	if g := &m.greeting; g.unclean && g.changed > m.confIndex {
		return g.latest
	}
	_, conf, _ := m.state.InitialState()
	return conf
}

// cure makes the member clean once it has what a leader knew as committed.
func (m *Member) cure() {
	if g := &m.greeting; g.unclean && g.welcomed && m.applied >= g.target {
		m.clean()
	}
	m.unmark()
}

// clean ends that the member is unclean.
func (m *Member) clean() {
	m.greeting = greeting{session: m.greeting.session, met: m.greeting.met}
	m.marked = max(m.applied, 1)
}

// unmark forgets on disk, too, that the member was unclean, when all is applied
// that this takes.
func (m *Member) unmark() {
	if m.marked == 0 || m.applied < m.marked || m.skip > 0 || m.greeting.unclean {
		return
	}
	m.marked = 0
	w := m.newWrite()
	w.Deletes = append(w.Deletes, m.uncleanKey(), m.acceptedKey(), m.anewKey(), memberKey(m.conf.Log, gapSuffix))
	m.submit(w)
}
