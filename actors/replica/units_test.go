package replica

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/raftstate"
	"github.com/sluicehq/sluice/persistence/record"
)

// These tests run one component each, without a Member, raft's machine or a store.

// trimmedLog is a log that has trimmed all its entries, up to end.
type trimmedLog struct {
	raftstate.Log
	end persistence.EntryID
}

func (trimmedLog) Name() string                                   { return "test" }
func (trimmedLog) Next() record.Offset                            { return 0 }
func (trimmedLog) Get([]byte) ([]byte, bool, error)               { return nil, false, nil }
func (trimmedLog) Recordless(func(persistence.Entry) error) error { return nil }
func (trimmedLog) StateKey(family byte, more ...byte) []byte      { return append([]byte{family}, more...) }
func (l trimmedLog) LastEntry() persistence.EntryID               { return l.end }
func (l trimmedLog) Mark() (persistence.Mark, error)              { return persistence.Mark{EntryID: l.end}, nil }

// newEnv is that of member 1 of the voters 1, 2 and 3, which has applied entry 10 of term 2.
func newEnv(t *testing.T) *env {
	t.Helper()
	log := trimmedLog{end: persistence.EntryID{Index: 10, Term: 2}}
	state, err := raftstate.Open(log, 1, []uint64{1, 2, 3})
	if err != nil {
		t.Fatal(err)
	}
	return &env{
		conf:  Config{ID: 1, Log: log, Logger: slog.New(slog.DiscardHandler), Unused: func() record.Offset { return 100 }},
		state: state, rand: rand.New(rand.NewPCG(1, 1)),
		node: raftNode{id: 1, term: 2, applied: 10, newest: 10},
	}
}

func newUncleanHandshake(e *env) *handshake {
	hs := &handshake{env: e, writer: &writer{env: e}, membership: &membership{env: e}}
	hs.restart()
	return hs
}

func message(kind raftpb.MessageType, from, term uint64) *raftpb.Message {
	return &raftpb.Message{Type: &kind, From: &from, Term: &term}
}

func TestWritesAreAnsweredForInTheOrderOfTheirSubmission(t *testing.T) {
	wr := &writer{env: newEnv(t)}
	acks := []*raftpb.Message{message(raftpb.MsgAppResp, 1, 2)}
	if due := wr.follow(acks); len(due) != 1 {
		t.Errorf("no write is on its way, and %d responses are due, want 1", len(due))
	}
	first, second := &Write{members: true}, &Write{}
	wr.submit(first)
	wr.submit(second)
	if due := wr.follow(acks); len(due) != 0 || len(second.responses) != 1 {
		t.Errorf("%d responses are due and %d wait for the last write, want 0 and 1", len(due), len(second.responses))
	}
	second.done = true
	if wr.takeStored() != nil || wr.changing != 1 {
		t.Error("the second write is answered for before the first is on disk")
	}
	first.done = true
	got := []*Write{wr.takeStored(), wr.takeStored(), wr.takeStored()}
	if !slices.Equal(got, []*Write{first, second, nil}) || !wr.idle() || wr.changing != 0 {
		t.Errorf("both are on disk: got %v, want the first, the second and no more", got)
	}
}

func TestUncleanVotersElectTheLongestLogOnlyIfNothingIsLostOrThatIsAccepted(t *testing.T) {
	clean := hello{votes: true, logTerm: 2, last: 20}
	unclean := hello{votes: true, logTerm: 2, last: 15, unclean: true}
	for name, c := range map[string]struct {
		heard      map[uint64]hello
		acceptLoss bool
		best       uint64
	}{
		"a voter is not heard":        {map[uint64]hello{2: unclean}, true, 0},
		"the clean ones are enough":   {map[uint64]hello{2: clean, 3: clean}, true, 0},
		"a loss that is not accepted": {map[uint64]hello{2: unclean, 3: clean}, false, 0},
		"a loss that is accepted":     {map[uint64]hello{2: unclean, 3: clean}, true, 3},
	} {
		hs := newUncleanHandshake(newEnv(t))
		hs.heard, hs.conf.AcceptLoss = c.heard, c.acceptLoss
		hs.weigh()
		for candidate := uint64(2); candidate <= 3; candidate++ {
			if got := hs.admits(message(raftpb.MsgVote, candidate, 3)); got != (candidate == c.best) {
				t.Errorf("%s: it may vote for %d: %t; want a vote for %d only (0: nobody)", name, candidate, got, c.best)
			}
		}
	}
}

func TestAnUncleanMemberIsCleanOnceItHasAppliedWhatItWasWelcomedWith(t *testing.T) {
	hs := newUncleanHandshake(newEnv(t))
	hs.session = 7
	welcome, entries := message(msgWelcome, 2, 3), message(raftpb.MsgApp, 2, 3)
	welcome.Commit, welcome.Context = new(uint64(12)), []byte{7: 9}
	hs.welcome(welcome)
	if hs.admits(entries) {
		t.Error("it takes entries after a welcome for another session")
	}
	welcome.Context = []byte{7: 7}
	hs.welcome(welcome)
	if !hs.admits(entries) || hs.admits(message(raftpb.MsgApp, 3, 2)) {
		t.Error("it must take the entries of the leader that has welcomed it, and none of an earlier term")
	}
	for _, applied := range []uint64{11, 12} {
		hs.node.applied = applied
		hs.cure()
		if hs.unclean != (applied < 12) {
			t.Errorf("welcomed with entry 12, and has applied %d: unclean is %t", applied, hs.unclean)
		}
	}
}

func TestALeaderElectedByUncleanVotersReportsALossAndSkipsTheirOffsets(t *testing.T) {
	for ledIn, want := range map[uint64]record.Offset{0: 200, 2: 0} { // who led last has lost nothing
		e := newEnv(t)
		e.node.term = 3
		lr := &lossRecovery{env: e, handshake: &handshake{env: e, ledIn: ledIn}}
		vote := message(raftpb.MsgVoteResp, 2, 3)
		vote.Context = []byte{7: 200}
		lr.handshake.borrow(vote)
		lr.elected()
		if lr.skip != want || (e.out.Loss != nil) != (want > 0) {
			t.Errorf("it led in term %d: skips to %d and reports %+v, want %d", ledIn, lr.skip, e.out.Loss, want)
		}
	}
}

func TestOnlyACleanVoterIgnoresALeaderThatContradictsIt(t *testing.T) {
	entries := message(raftpb.MsgApp, 2, 3)
	entries.Index, entries.LogTerm = new(uint64(10)), new(uint64(1))
	for _, unclean := range []bool{false, true} {
		c := &leaderCheck{env: newEnv(t)}
		if c.agrees(entries, unclean) {
			t.Errorf("unclean %t: it agrees that entry 10 is of term 1", unclean)
		}
		if c.ignores(entries) == unclean || errors.Is(c.failed, ErrElsewhere) != unclean {
			t.Errorf("unclean %t: it ignores the leader: %t, and fails with %v", unclean, c.ignores(entries), c.failed)
		}
	}
}

func TestAQuiescentFollowerWakesOnlyForNews(t *testing.T) {
	read := message(raftpb.MsgHeartbeat, 2, 2)
	read.Context = []byte("read")
	for msg, stays := range map[*raftpb.Message]bool{read: true, message(raftpb.MsgApp, 2, 2): false, message(raftpb.MsgPreVote, 3, 3): false} {
		q := &quiescence{env: newEnv(t), on: true}
		q.node.lead = 2
		q.stir(msg)
		if q.on != stays {
			t.Errorf("after %v it is quiescent: %t, want %t", msg, q.on, stays)
		}
	}
}

func TestAFollowerAcceptsAnOfferOnlyAfterItHadNothingToWrite(t *testing.T) {
	offer := message(raftpb.MsgTimeoutNow, 2, 2)
	offer.Context = []byte("stalled")
	s := &stall{env: newEnv(t)}
	for range starvedTicks + 1 {
		s.tick(confOf(s.state), true)
	}
	if s.declines(offer) {
		t.Errorf("it declines after %d ticks without a write", starvedTicks)
	}
	s.tick(confOf(s.state), false)
	if !s.declines(offer) || s.declines(message(raftpb.MsgTimeoutNow, 2, 2)) {
		t.Error("while it writes it must decline an offer, and accept a transfer")
	}
}

func TestAMemberThatWasDownIsSilentUntilItAnswers(t *testing.T) {
	conf := &raftpb.ConfState{Voters: []uint64{1, 2, 3}}
	var r reachability
	r.setDown(2)
	r.setOffline(3)
	if r.canCommit(conf) {
		t.Error("one of three can commit")
	}
	r.heardOf(2) // only its node says that it is back
	r.heardOf(3)
	if !r.down[2] || !r.canCommit(conf) || !r.silent[3] {
		t.Errorf("after a message of each, down are %v and silent %v; want 2, and both", r.down, r.silent)
	}
	r.answered(3)
	if r.silent[3] {
		t.Error("member 3 has answered, and is silent")
	}
}

func TestAStaleStoreDoesNotReplaceWhatIsKnown(t *testing.T) {
	was := Heard{Store: 1, Sequence: 50, Session: 1}
	for name, c := range map[string]struct {
		head  head
		stale bool
	}{
		"a frame that was overtaken":  {head{store: 1, session: 1, sequence: 40, settled: true}, false},
		"a restart":                   {head{store: 1, session: 2, opened: 50, sequence: 50, settled: true}, false},
		"an old copy":                 {head{store: 1, session: 2, opened: 40, sequence: 60, settled: true}, true},
		"another store":               {head{store: 2, session: 2}, true},
		"another store that is known": {head{store: 2, session: 2, settled: true}, false},
	} {
		k := lineageOf{Heard: was}
		_, stale, _ := k.hear(&c.head)
		if stale != c.stale || stale && k.Heard != was {
			t.Errorf("%s: stale is %t, want %t; known is %+v", name, stale, c.stale, k.Heard)
		}
	}
}
