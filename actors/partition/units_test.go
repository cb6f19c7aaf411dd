package partition

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/internal/producers"
	"github.com/sluicehq/sluice/actors/partition/internal/members"
	"github.com/sluicehq/sluice/actors/partition/internal/mirror"
	"github.com/sluicehq/sluice/actors/partition/internal/reads"
	"github.com/sluicehq/sluice/actors/partition/internal/recovery"
	"github.com/sluicehq/sluice/actors/partition/internal/retention"
	"github.com/sluicehq/sluice/actors/partition/internal/tierstate"
	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// These tests run each component alone. They are in this package to share its test binary.

// fakeRaft is the leader of a group of several, and keeps what it is asked.
type fakeRaft struct {
	members.Raft
	status   replica.Status
	proposed [][]byte
	asked    [][]byte
}

func (*fakeRaft) Alone() bool              { return false }
func (*fakeRaft) RaiseTerm(uint64) error   { return nil }
func (r *fakeRaft) Status() replica.Status { return r.status }
func (r *fakeRaft) ReadIndex(ctx []byte)   { r.asked = append(r.asked, ctx) }

func (r *fakeRaft) Propose(data ...[]byte) error {
	r.proposed = append(r.proposed, data...)
	return nil
}

// leaderView is that of a leader whose log is committed up to offset 100.
func leaderView() *view.View {
	return &view.View{Node: 1, Leader: 1, Lead: 1, Leads: true, Leading: true, Term: 5, Epoch: 4, Stable: 100, HW: 100, End: 100, Next: 100}
}

func emptyTable() *producers.Table {
	return &producers.Table{ID: ID{}, Logger: quietLog, State: partitionlog.New()}
}

func TestTheCheckerFindsRepeatsAndRefusesATransactionAcrossAGap(t *testing.T) {
	c := producers.Checker{Table: emptyTable()}
	check := func(sequence int32, base record.Offset) (record.Offset, error) {
		b := simBatch("value")
		stampProducer(b, 7, 0, sequence, true)
		dup, err := c.Check(b, Client, 0, base, 0, 1)
		if err == nil && dup == producers.NoRepeat {
			c.Table.State.Follow(base, b, 1)
		}
		return dup, err
	}
	if dup, err := check(0, 0); dup != producers.NoRepeat || err != nil {
		t.Fatalf("the first batch: got %d, %v, want it admitted", dup, err)
	}
	if dup, err := check(0, 1); dup != 0 || err != nil {
		t.Errorf("its repeat: got %d, %v, want offset 0", dup, err)
	}
	c.NoteBlank(record.Blank(1, 1000, 3))
	if _, err := check(1, 1000); !errors.Is(err, ErrOutOfOrder) {
		t.Errorf("the next batch, after a gap: got %v, want it refused", err)
	}
}

func TestAConfirmedReadWaitsUntilItsEntryIsApplied(t *testing.T) {
	raft := &fakeRaft{}
	c := reads.Confirmer{View: leaderView(), Raft: raft}
	var answers []record.Offset
	for range 2 {
		c.Confirm(func(hw record.Offset, _ error) { answers = append(answers, hw) })
	}
	c.Read([]replica.Read{{Index: 9, Context: raft.asked[0]}})
	c.View.Applied, c.View.HW = 9, 120
	c.Read(nil)
	c.View.Ticks += 1000
	c.Expire()
	if want := []record.Offset{120, -1}; !slices.Equal(answers, want) || c.Waiting() > 0 {
		t.Errorf("a confirmed read and an unconfirmed one got %v, want %v", answers, want)
	}
}

func TestRetentionWaitsForATransactionAndOneMoreCheck(t *testing.T) {
	trims := retention.Trims{View: leaderView(), Raft: &fakeRaft{}}
	for i, step := range []struct{ stable, want record.Offset }{{40, 40}, {100, 40}, {100, 80}} {
		trims.View.Stable = step.stable
		if to, ok := trims.Retainable(80, 1000, 800, 1<<30); to != step.want || !ok {
			t.Errorf("check %d: got %d, %v, want %d", i, to, ok, step.want)
		}
	}
	if _, ok := trims.Retainable(1, 1000, 10, 1<<30); ok {
		t.Error("a hundredth of the log is worth an entry")
	}
}

func TestOnlyRecordsThatEveryHeadCoversAreEvicted(t *testing.T) {
	v, raft := leaderView(), &fakeRaft{}
	h := tierstate.Heads{
		View: v, Raft: raft, State: &tierstate.State{}, Trims: &retention.Trims{View: v, Raft: raft},
		TermOf: func(uint64) (uint64, error) { return v.Term, nil },
	}
	propose := func(end record.Offset) (refused error) {
		next := tierstore.Head{End: end, Manifest: tierstore.FileID{Term: 5, Nonce: uint32(end)}}
		h.Propose(5, next, func(_ tierstore.Head, err error) { refused = err })
		return refused
	}
	evict := func(when string, want record.Offset) {
		t.Helper()
		h.Evict(v.HW)
		if got := h.Trims.NewestStart(); got != want {
			t.Errorf("%s the local log is to begin at %d, want %d", when, got, want)
		}
	}
	if err := propose(60); err != nil {
		t.Fatal(err)
	}
	evict("before the Head is committed", 0)
	h.State.ApplyHead(partitionlog.New(), raft.proposed[0])
	h.Answer()
	if err := propose(50); err != nil {
		t.Fatal(err)
	}
	evict("while the tier's end moves back", 50)
	if err := propose(40); !errors.Is(err, tierstore.ErrNotProposed) {
		t.Errorf("a Head that ends below the local start: got %v, want it refused", err)
	}
}

func TestTheEndOfACopyIsAnsweredOnlyAfterItsSnapshot(t *testing.T) {
	raft := &fakeRaft{}
	var stored func(error)
	l := mirror.Leader{
		View: leaderView(), Raft: raft, Producers: emptyTable(),
		Mode:     func() mirror.Mode { return mirror.Stopped },
		KeepThen: func(done func(error)) { stored = done },
	}
	var answers []error
	for range 2 {
		l.Forget(mirror.ForgetKind, mirror.Stopped, func(err error) { answers = append(answers, err) })
	}
	l.Forgotten()
	l.KeepForgotten()
	if len(raft.proposed) != 1 || !slices.Equal(answers, []error{mirror.ErrBusy}) {
		t.Fatalf("%d entries and the answers %v, want one entry, and only the second request refused", len(raft.proposed), answers)
	}
	stored(nil)
	if !slices.Equal(answers, []error{mirror.ErrBusy, nil}) {
		t.Errorf("after the snapshot the answers are %v, want the first request to succeed", answers)
	}
}

func TestAFollowerLeavesTheISRAfterTheLagTime(t *testing.T) {
	raft := &fakeRaft{status: replica.Status{
		Conf: &raftpb.ConfState{Voters: []uint64{1, 2}}, Commit: 9,
		Progress: []replica.Progress{{ID: 2, Active: true, Match: 9}},
	}}
	tracker := members.Tracker{
		View: leaderView(), Raft: raft, Status: new(atomic.Pointer[Status]), Noted: func(bool) {},
		MinInSync: func() int { return 3 }, LagTicks: func() int { return 10 },
	}
	tracker.Note()
	raft.status.Progress[0].Active = false
	for _, ticks := range []int{10, 11} {
		tracker.View.Ticks = ticks
		tracker.Note()
		if got, want := tracker.Short(), ticks > 10; got != want {
			t.Errorf("after %d silent ticks too few are in sync: %v, want %v", ticks, got, want)
		}
	}
}

// fixedGroup is a leader that always reports the same status of its group.
type fixedGroup struct {
	Ref
	status Status
}

func (s fixedGroup) Survey(done func(Status, error)) { done(s.status, nil) }

func TestALeaderVerifiesItsLogBeforeAReplicaMayDiscardOne(t *testing.T) {
	for name, c := range map[string]struct {
		readable, thirdInSync, verifies bool
	}{
		"all is well":              {true, true, true},
		"the leader is damaged":    {false, true, false},
		"the quorum needs the log": {true, false, false},
	} {
		var answer *raftpb.Message
		verifies := false
		status := Status{Leader: 1, Voters: []uint64{1, 2, 3}, Peers: []Peer{{Node: 2, InSync: true}, {Node: 3, InSync: c.thirdInSync}}}
		peers := recovery.Peers{Readable: func() bool { return c.readable }, Env: &recovery.Env{
			Replica: fixedGroup{status: status},
			Send:    func(m *raftpb.Message) { answer = m },
			WhileAlive: func(func()) bool {
				verifies = true
				return true
			},
		}}
		peers.Receive(&persistence.Log{}, &raftpb.Message{From: new(uint64(2)), Context: []byte{'r'}})
		if !answer.GetReject() || verifies != c.verifies {
			t.Errorf("%s: refused %v and verifies %v, want a refusal and %v", name, answer.GetReject(), verifies, c.verifies)
		}
	}
}

// markerLog has one marker, at offset 1000.
type markerLog struct {
	producers.Log
	marker record.Batch
}

func (markerLog) Start() record.Offset { return 0 }

func (l markerLog) ReadBatches(_, _ record.Offset, _ int, _ []byte) ([]byte, error) {
	return l.marker, nil
}

func TestTheCheckerVouchesOnlyForAWholeTransaction(t *testing.T) {
	const gapEnd, knownAt, now = 1000, 500, 600
	for name, tc := range map[string]struct {
		first    record.Offset // -1: none is open
		sequence int32
		epoch    int16
		abortBy  int32 // the coordinator epoch of an abort just before; -1: there is none
		age      int64
		lost     bool
	}{
		"it began before the gap":             {10, 0, 0, -1, 50, true},
		"it began after the gap":              {1001, 0, 0, -1, 200, false},
		"another epoch's is open":             {1001, 0, 1, -1, 50, true},
		"it has no records, and is older":     {-1, 0, 0, -1, 200, true},
		"it has no records, and is younger":   {-1, 0, 0, -1, 50, false},
		"it has offsets, and is older":        {1001, -1, 0, -1, 200, true},
		"it has offsets, and is younger":      {1001, -1, 0, -1, 50, false},
		"a repair has aborted its beginning":  {1001, 0, 0, 0, 200, true},
		"its producer aborted the one before": {1001, 0, 0, 3, 200, false},
	} {
		c := producers.Checker{Table: emptyTable(), Log: markerLog{}, GapKnownAt: knownAt, LastGapEnd: func() record.Offset { return gapEnd }}
		if tc.abortBy >= 0 {
			marker := record.Batch(partitionlog.AppendMarker(nil, 7, 0, partitionlog.Marker{CoordinatorEpoch: tc.abortBy}, 1))
			record.SetBaseOffset(marker, gapEnd)
			c.Log = markerLog{marker: marker}
			c.Table.State.Follow(gapEnd, marker, 1)
		}
		if tc.first >= 0 {
			b := simBatch("value")
			stampProducer(b, 7, 0, tc.sequence, true)
			c.Table.State.Follow(tc.first, b, 1)
		}
		first, err := c.Check(producers.NewInquiry(7, tc.epoch, tc.age), producers.Inquiry, 0, 2000, 0, now)
		if errors.Is(err, partitionlog.ErrTxnState) != tc.lost || !tc.lost && first != tc.first {
			t.Errorf("%s: got %d, %v; want it refused: %v", name, first, err, tc.lost)
		}
	}
}
