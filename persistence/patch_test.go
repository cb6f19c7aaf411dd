package persistence_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// replicatedBatches writes a log of three members, and returns its batches as another replica has them.
func replicatedBatches(t *testing.T, s *persistence.Store, sizes ...int) (*persistence.Log, [][]byte) {
	t.Helper()
	r := openRaft(t, s, persistence.Always)
	r.members(1, 2, 3)
	r.lead()
	var batches [][]byte
	for i, size := range sizes {
		var b record.Builder
		b.Add(nil, bytes.Repeat([]byte{byte('a' + i)}, size))
		batches = append(batches, b.Batch())
		r.index++
		if err := s.Do(&persistence.Write{Appends: []persistence.Append{{Log: r.l, Count: 1, Payload: batches[i], Index: r.index, Term: 1}}}); err != nil {
			t.Fatal(err)
		}
	}
	return r.l, batches
}

func patchAll(t *testing.T, l *persistence.Log, batches [][]byte) {
	t.Helper()
	for i, batch := range batches {
		e, _, err := l.Find(record.Offset(i))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.Read(e, nil); !errors.As(err, new(*persistence.ErrDamaged)) {
			t.Fatalf("batch %d is not damaged: %v", i, err)
		}
		if _, err := l.Patch(e, batches[(i+1)%len(batches)]); err == nil {
			t.Errorf("batch %d was replaced with another", i)
		}
		if _, err := l.Patch(e, batch); err != nil {
			t.Fatal(err)
		}
		if got, err := l.Read(e, nil); err != nil || !bytes.Equal(got, batch) {
			t.Errorf("batch %d after the patch: %d bytes, %v", i, len(got), err)
		}
	}
}

func mustBeIntact(t *testing.T, dir string) {
	t.Helper()
	if r, err := persistence.Check(dir, persistence.Options{Keys: suiteKeys, Log: quiet}); err != nil || len(r.Doubts) > 0 {
		t.Errorf("check: %v, %v", r.Doubts, err)
	}
}

func TestAPatchedBatchIsIntactForGood(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	l, batches := replicatedBatches(t, s, 100, 20<<10, 1100<<10)
	reports := 0
	l.OnDamage(func(*persistence.ErrDamaged) { reports++ })
	for i := range batches {
		if err := l.Corrupt(record.Offset(i)); err != nil {
			t.Fatal(err)
		}
	}
	if patchAll(t, l, batches); reports != len(batches) {
		t.Errorf("%d reads reported damage, want %d", reports, len(batches))
	}
	closeStore(t, s)
	mustBeIntact(t, dir)
}

// The batches behind a damaged one may be the last good copies.
func TestARepairKeepsWhatOtherReplicasCanReplace(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	l, batches := replicatedBatches(t, s, 20<<10, 1100<<10)
	last := []byte("the last good copy, which lies in Badger")
	if err := s.Do(&persistence.Write{Appends: []persistence.Append{{Log: l, Count: 1, Payload: last, Index: 4, Term: 1}}}); err != nil {
		t.Fatal(err)
	}
	closeStore(t, s)
	if err := os.Remove(filepath.Join(dir, segmentOf(1))); err != nil {
		t.Fatal(err)
	}
	if _, err := persistence.Repair(dir, true, persistence.Options{Keys: suiteKeys, Log: quiet, MinFree: 1 << 20, KeepReplicated: true}); err != nil {
		t.Fatal(err)
	}
	s = open(t, dir)
	l = openRaft(t, s, persistence.Always).l
	if got, err := l.ReadBatches(2, 3, 1, nil); err != nil || !bytes.Equal(got, last) {
		t.Errorf("the batch behind the damage: %q, %v", got, err)
	}
	patchAll(t, l, batches)
	closeStore(t, s)
	mustBeIntact(t, dir)
}
