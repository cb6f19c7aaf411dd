package replica

import (
	"encoding/binary"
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

// handshake says and hears hellos, and decides what an unclean member may do. Invariants:
//
//   - persistence.UncleanKey is set while the member is unclean, and until it has applied marked.
//   - heard holds only answers to the current session.
//   - best is set only while the member is unclean and has heard every voter.
type handshake struct {
	*env
	writer     *writer
	membership *membership

	greeting
	marked uint64 // with this entry applied the mark of an unclean member goes; 0: there is none
	ledIn  uint64 // the last term in which it led, in this run
}

// greeting is what a member knows of hellos. It begins again when the member becomes clean or unclean.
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

// greet begins the hellos. That the member is unclean is kept until it is not:
// it may be stopped before. It reports whether the log has the key with recreatedSuffix.
func (hs *handshake) greet() (recreated bool, err error) {
	hs.session, hs.all, hs.met = hs.rand.Uint64()|1, true, map[uint64]meeting{}
	reason, marked, err := hs.conf.Log.Get(persistence.UncleanKey(hs.conf.Log))
	if err != nil {
		return false, err
	}
	hs.unclean = marked || hs.conf.Unclean
	if hs.unclean {
		hs.heard = map[uint64]hello{}
		hs.loadDiscarded(reason)
	}
	accepted, _, err := hs.conf.Log.Get(memberKey(hs.conf.Log, acceptedSuffix))
	if err != nil {
		return false, err
	}
	hs.restored = slices.Equal(accepted, []byte{acceptedByRestore})
	if hs.unclean && !marked {
		hs.writer.mark(persistence.UncleanKey(hs.conf.Log))
	}
	if last, _ := hs.state.LastIndex(); hs.unclean && last == 0 {
		hs.writer.mark(memberKey(hs.conf.Log, recreatedSuffix))
	}
	_, recreated, err = hs.conf.Log.Get(memberKey(hs.conf.Log, recreatedSuffix))
	return recreated, err
}

// restart begins a session in which the member is unclean.
func (hs *handshake) restart() {
	hs.ledIn = 0
	hs.greeting = greeting{unclean: true, session: hs.rand.Uint64() | 1, all: true, heard: map[uint64]hello{}, met: hs.met}
	hs.writer.mark(persistence.UncleanKey(hs.conf.Log))
}

// hellos says hello to everyone if it is time. It is called once a turn.
func (hs *handshake) hellos() {
	if !hs.all {
		return
	}
	hs.all = false
	for _, id := range hs.contacts() {
		hs.sayHello(id, hello{echo: hs.heard[id].session})
	}
	hs.weigh() // a voter may be the only one
}

// others are the other members of the group, as far as this one knows.
func (hs *handshake) others() []uint64 {
	conf := hs.members()
	ids := slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing(), conf.GetLearners(), conf.GetLearnersNext())
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id uint64) bool { return id == hs.conf.ID })
}

func (hs *handshake) sayHello(to uint64, h hello) {
	b := make([]byte, 1, helloBytes)
	if hs.unclean {
		b[0] |= 1
	}
	if h.answer {
		b[0] |= 2
	}
	b = binary.BigEndian.AppendUint64(b, hs.session)
	b = binary.BigEndian.AppendUint64(b, h.echo)
	end, changed := endOf(hs.state), hs.membership.confIndex
	members := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: &changed, ConfState: proto.CloneOf(confOf(hs.state))}}
	hs.out.say(&raftpb.Message{
		Type: msgHello.Enum(), To: &to, Term: &hs.node.term, LogTerm: &end.Term, Index: &end.Index, Commit: new(uint64(hs.conf.Unused())), Context: b, Snapshot: members,
	})
}

func isHello(msg *raftpb.Message) bool { return len(msg.GetContext()) == helloBytes }

// asks says whether a hello wants an answer.
func asks(msg *raftpb.Message) bool { return isHello(msg) && msg.GetContext()[0]&2 == 0 }

// meet hears a message that isHello.
func (hs *handshake) meet(msg *raftpb.Message) {
	b := msg.GetContext()
	h := hello{
		unclean: b[0]&1 != 0, answer: b[0]&2 != 0,
		session: binary.BigEndian.Uint64(b[1:]), echo: binary.BigEndian.Uint64(b[9:]),
		term: msg.GetTerm(), logTerm: msg.GetLogTerm(), last: msg.GetIndex(), unused: record.Offset(msg.GetCommit()),
	}
	from := msg.GetFrom()
	told := msg.GetSnapshot().GetMetadata()
	h.changed, h.votes = told.GetIndex(), isVoter(told.GetConfState(), from)
	hs.learn(told)
	if !h.answer {
		hs.sayHello(from, hello{answer: true, echo: h.session})
	}
	if hs.unclean && (h.echo == hs.session || hs.conf.planted(staleHellos)) {
		hs.heard[from] = h
		hs.weigh()
	}
	if h.unclean {
		hs.receive(from, h)
	}
	if hs.conf.First && hs.node.term == 0 && hs.node.lead == raft.None && !hs.unclean {
		hs.node.Campaign()
	}
}

// receive welcomes an unclean member, or makes sure that the next leader does.
func (hs *handshake) receive(from uint64, h hello) {
	if hs.met[from].session != h.session {
		hs.met[from] = meeting{session: h.session}
	}
	switch {
	case !hs.node.leading() || !slices.Contains(hs.others(), from):
	case hs.met[from].before || hs.conf.planted(staleMatch):
		hs.out.say(&raftpb.Message{
			Type: msgWelcome.Enum(), To: &from, Term: &hs.node.term, Commit: new(max(hs.node.begun, hs.node.BasicStatus().HardState.GetCommit())),
			Context: binary.BigEndian.AppendUint64(nil, h.session),
		})
	default:
		hs.node.stepDownPast(h.term) // a restored member is terms ahead, and would depose the next leader too
		hs.node.stand()
	}
}

// elected notes that the member was elected: it knows of nobody what they have.
func (hs *handshake) elected() {
	for id, x := range hs.met {
		x.before = true
		hs.met[id] = x
	}
	if hs.unclean {
		hs.clean()
	}
	hs.ledIn = hs.node.term
}

// welcome lets an unclean member take part in what a leader says.
func (hs *handshake) welcome(msg *raftpb.Message) {
	c := msg.GetContext()
	if !hs.unclean || hs.welcomed || len(c) != 8 || binary.BigEndian.Uint64(c) != hs.session {
		return
	}
	hs.welcomed, hs.minTerm, hs.target = true, msg.GetTerm(), msg.GetCommit()
	if hs.conf.planted(cureEarly) {
		hs.target = 0
	}
	hs.silence = 0
}

// admits says whether an unclean member may hear a message of raft's.
func (hs *handshake) admits(msg *raftpb.Message) bool {
	if !hs.unclean {
		return true
	}
	switch msg.GetType() {
	case raftpb.MsgVote, raftpb.MsgPreVote:
		again := msg.GetType() == raftpb.MsgVote && msg.GetTerm() <= hs.told
		return hs.best == msg.GetFrom() && !again || hs.coversDiscarded(msg) || hs.conf.planted(uncleanVotes)
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp:
		return hs.best == hs.conf.ID
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		if !hs.welcomed || msg.GetTerm() < hs.minTerm {
			return hs.conf.planted(uncleanListens)
		}
		hs.silence = 0
		return true
	case raftpb.MsgReadIndexResp:
		return hs.welcomed
	}
	return false
}

// introduce says hello to a leader that has not welcomed this unclean member, and to
// who would lead. It may be none of those that the member knows of.
func (hs *handshake) introduce(msg *raftpb.Message) {
	from, kind := msg.GetFrom(), msg.GetType()
	leads := kind == raftpb.MsgHeartbeat || kind == raftpb.MsgPreVote
	if leads && !hs.welcomed && !slices.Contains(hs.others(), from) {
		hs.sayHello(from, hello{echo: hs.heard[from].session})
	}
}

// tickUnclean is a tick of an unclean member.
func (hs *handshake) tickUnclean() {
	if hs.ticks++; hs.ticks%helloTicks == 0 {
		hs.all = true
	}
	if hs.silence++; hs.silence == electionTicks {
		hs.node.ForgetLeader() // it would not vote for another, were it asked
	}
	if hs.best != hs.conf.ID {
		return
	}
	if hs.stand--; hs.stand <= 0 {
		hs.stand = electionTicks + hs.rand.IntN(electionTicks)
		hs.node.Campaign()
	}
}

// learn notes who the members are if that is newer than what is known.
func (hs *handshake) learn(x *raftpb.SnapshotMetadata) {
	if hs.unclean && x.GetIndex() > max(hs.membership.confIndex, hs.changed) && len(x.GetConfState().GetVoters()) > 0 {
		hs.latest, hs.changed, hs.all = x.GetConfState(), x.GetIndex(), true
		if len(hs.membership.lost) > 0 {
			hs.latest, _ = remaining(hs.latest, hs.membership.lost)
		}
	}
}

// members are the members as far as this one knows.
func (hs *handshake) members() *raftpb.ConfState {
	if hs.unclean && hs.changed > hs.membership.confIndex {
		return hs.latest
	}
	return confOf(hs.state)
}

// cure makes the member clean once it has what a leader knew as committed.
func (hs *handshake) cure() {
	if hs.unclean && hs.welcomed && hs.node.applied >= hs.target {
		hs.clean()
	}
}

// clean ends that the member is unclean.
func (hs *handshake) clean() {
	hs.greeting = greeting{session: hs.session, met: hs.met}
	hs.marked = max(hs.node.applied, 1)
}

// markUntil keeps the mark on disk at least until index is applied.
func (hs *handshake) markUntil(index uint64) { hs.marked = max(hs.marked, index) }

// unmark forgets on disk, too, that the member was unclean, when all is applied
// that this takes. skip is an offset gap that is still to be proposed; 0: none.
func (hs *handshake) unmark(skip record.Offset) {
	if hs.marked == 0 || hs.node.applied < hs.marked || skip > 0 || hs.unclean {
		return
	}
	hs.marked = 0
	w := hs.writer.newWrite()
	w.Deletes = append(w.Deletes, Unmark(hs.conf.Log).Deletes...)
	hs.writer.submit(w)
}
