package raftstate_test

import (
	"errors"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/testing/storetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// heard has a message whenever the witness is about to be written.
type heard chan struct{}

func (h heard) Before(op, _ string) error {
	if op == persistence.OpWitness {
		task.Notify(h)
	}
	return nil
}

// After a stop of the machine the log of a lone member goes on behind all offsets of its
// store, also if these are more than a batch can have.
func TestABlankBatchTakesOthersOverWhatWasGivenUp(t *testing.T) {
	tier.Medium(t)
	dir, witness := t.TempDir(), make(heard)
	options := persistence.Options{Log: slog.New(slog.DiscardHandler), MinFree: 1 << 20, Flush: persistence.Interval(time.Hour), BootID: "first", Faults: witness}
	s, err := persistence.Open(dir, options)
	if err != nil {
		t.Fatal(err)
	}
	old := openReplica(t, s, "old")
	if err := old.take([]*raftpb.Entry{makeEntry(1, 1, 0, 0, 0), makeEntry(2, 1, 0, 3, 100)}); err != nil {
		t.Fatal(err)
	}
	long := mustOpenLog(t, s, "long", persistence.LogOptions{})
	for range 3 {
		if err := s.Do(&persistence.Write{Appends: []persistence.Append{{Log: long, Count: math.MaxInt32, Payload: make([]byte, 100)}}}); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		if err := s.Do(&persistence.Write{Sets: []persistence.KV{{Key: []byte{0x20, 1}, Value: []byte{1}}}}); err != nil {
			t.Fatal(err)
		}
		<-witness
	}
	crashed := t.TempDir()
	if err := errors.Join(storetest.Copy(dir, crashed), s.Close()); err != nil {
		t.Fatal(err)
	}
	options.BootID = "second"
	if s, err = persistence.Open(crashed, options); err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	old = openReplica(t, s, "old")
	void := old.state.Void()
	if void < 3*math.MaxInt32 {
		t.Fatalf("%d offsets were given up, want more than a batch can have", void)
	}
	term := makeEntry(3, 2, 0, 0, 0)
	entries := []*raftpb.Entry{term}
	for _, b := range old.state.Skip(0, 2) {
		e := makeEntry(uint64(len(entries)+3), 2, 0, 0, 0)
		e.Data = b
		entries = append(entries, e)
	}
	next := old.state.Next() + record.Offset(len(entries)-1)
	entries = append(entries, makeEntry(uint64(len(entries)+3), 2, 0, 0, 0), makeEntry(uint64(len(entries)+4), 2, next, 2, 100))
	if err := old.take(entries); err != nil {
		t.Fatal(err)
	}
	if got := old.state.Void(); got != 0 {
		t.Errorf("the log ends in a void of %d still", got)
	}
	last, _ := old.state.LastIndex()
	joined := openReplica(t, s, "joined")
	if err := joined.take(old.entries(1, last+1)); err != nil {
		t.Fatal(err)
	}
	got, want := joined.places(), old.places()
	for _, at := range []map[uint64]string{got, want} {
		maps.DeleteFunc(at, func(index uint64, _ string) bool { return index != 2 && index != last })
	}
	if len(got) != 2 || !maps.Equal(got, want) {
		t.Errorf("the new member has %v, want %v", got, want)
	}
}

// A new member begins where a snapshot says. What others can still read there must not be
// kept from it.
func TestThereIsNoSnapshotThatLeavesRecordsOut(t *testing.T) {
	s, l := open(t, t.TempDir())
	r := openReplica(t, s, l.Name())
	if err := r.take([]*raftpb.Entry{makeEntry(1, 1, 0, 0, 0), makeEntry(2, 1, 0, 3, 100)}); err != nil {
		t.Fatal(err)
	}
	mark := persistence.Mark{EntryID: persistence.EntryID{Index: 9, Term: 1}, Next: 3}
	if err := s.Do(&persistence.Write{Sets: []persistence.KV{mark.Set(r.log)}}); err != nil {
		t.Fatal(err)
	}
	state := openState(t, r.log, 1)
	if _, err := state.Snapshot(); !errors.Is(err, raft.ErrSnapshotTemporarilyUnavailable) {
		t.Errorf("a snapshot behind records that are there: %v", err)
	}
	w := &persistence.Write{}
	if err := errors.Join(state.Compact(w, 3), s.Do(w)); err != nil {
		t.Fatal(err)
	}
	if _, err := state.Snapshot(); err != nil {
		t.Errorf("with the records trimmed: %v", err)
	}
}

// A repair gives the entries new indexes. With what compaction has left out they must
// still lie where they did for whoever gets them.
func TestARepairedLogThatWasCompactedFillsOthers(t *testing.T) {
	dir := t.TempDir()
	s, _ := open(t, dir)
	old := openReplica(t, s, "old")
	entries := []*raftpb.Entry{makeEntry(1, 1, 0, 0, 0)}
	for i := range uint64(8) {
		entries = append(entries, makeEntry(i+2, 1, record.Offset(3*i), 3, 100))
	}
	if err := old.take(entries); err != nil {
		t.Fatal(err)
	}
	old.compact(18, 2, 4, 5)
	want := map[string]bool{}
	for _, at := range old.places() {
		want[at] = true
	}
	if err := errors.Join(s.Close(), os.Remove(filepath.Join(dir, "witness"))); err != nil {
		t.Fatal(err)
	}
	if _, err := persistence.Repair(dir, true, persistence.Options{Log: slog.New(slog.DiscardHandler), MinFree: 1 << 20}); err != nil {
		t.Fatal(err)
	}
	s, _ = open(t, dir)
	old = openReplica(t, s, "old")
	mark, err := old.log.Mark()
	if err != nil {
		t.Fatal(err)
	}
	joined := openReplica(t, s, "joined")
	w := &persistence.Write{}
	joined.state.Install(w, mark, old.log.Start())
	if err := s.Do(w); err != nil {
		t.Fatal(err)
	}
	joined.state.Stored(w, nil)
	last, _ := old.state.LastIndex()
	if err := joined.take(old.entries(mark.Index+1, last+1)); err != nil {
		t.Fatal(err)
	}
	got := 0
	for index, at := range joined.places() {
		if got++; !want[at] {
			t.Errorf("entry %d lies %.20s, where there was none", index, at)
		}
	}
	if got != 5 {
		t.Errorf("%d batches have come, want the 5 that were left", got)
	}
}
