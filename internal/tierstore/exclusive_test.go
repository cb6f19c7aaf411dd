//go:build long

package tierstore

import (
	"errors"
	"math"
	"slices"
	"testing"
)

// Alone is the Exclusive of a test that does nothing else with the partition.
func (w *Writer) Alone(step func(*Writer) error) error { return step(w) }

// Trim trims, and flushes the deletes.
func (w *Writer) Trim(r Retention) (Extent, error) {
	oldest, err := Exclusive(w.Alone).Trim(r)
	return oldest, errors.Join(err, w.tier.FlushDeletes(w.ctx))
}

func (w *Writer) Sweep() (Findings, error) { return Sweep(w.Alone) }

// busy is an Exclusive that uploads an object before and after each step.
func (f *fixture) busy(step func(*Writer) error) error {
	f.must(f.upload(f.leader.Head.End + 2))
	err := step(f.writer())
	f.must(f.upload(f.leader.Head.End + 2))
	return err
}

func TestASweepKeepsWhatIsUploadedMeanwhile(t *testing.T) {
	f := newFixture(t, 40, 60)
	f.must(f.upload(4))
	orphan := f.reader(nil).objectName(Extent{ID: FileID{Incarnation: 1}, Span: Span{End: 1}})
	f.files[orphan] = []byte("x")
	if found, err := Sweep(f.busy); err != nil || found.String() != "" || f.files[orphan] != nil {
		t.Fatalf("the sweep finds %q, %v, and leaves %q", found, err, f.names(""))
	}
	f.restart()
	f.wantRecords(0, 16)
}

func TestATrimKeepsWhatIsUploadedMeanwhile(t *testing.T) {
	f := newFixture(t, 40, 60)
	f.must(f.upload(6))
	_, err := Exclusive(f.busy).Trim(Retention{Before: 1004, Bytes: math.MaxInt64})
	f.must(errors.Join(err, f.tier.FlushDeletes(t.Context())))
	if h := f.leader.Head; h.Start != 4 || h.Bytes != int64(10*len(f.log[0])) || len(f.names(".records")) != 5 {
		t.Fatalf("the tier is %+v with %q, want offsets 4 to 13", h, f.names(""))
	}
	f.restart()
	f.wantRecords(4, 14)
}

// afterUnlock is a lock that lets other work run when it is released.
type afterUnlock func()

func (afterUnlock) Lock()        {}
func (work afterUnlock) Unlock() { work() }

func TestASweepLeavesARecreatedBackupAlone(t *testing.T) {
	l := &backedUp{fixture: newFixture(t, 8, 60)}
	l.must(l.backUp(4, 1))
	b, err := l.tier.OpenBackup(t.Context(), orders, "log", l)
	l.must(err)
	l.cleanedTo, l.leader.HighWatermark = 6, 8
	upload := func() {
		_, err := b.Upload(t.Context(), 1, nil)
		l.must(err)
	}
	if _, err := b.Sweep(t.Context(), afterUnlock(func() { upload(); upload() })); !errors.Is(err, ErrReplaced) {
		t.Errorf("the sweep ends with %v, want %v", err, ErrReplaced)
	}
	for b.Replacing() {
		upload()
	}
	l.wantBackup(0, 8)
}

func TestQueuedDeletesThatAreDroppedWaitForASweep(t *testing.T) {
	owner := Settings{Incarnations: []Incarnation{{ID: 1, Owned: true}}}
	for name, event := range map[string]func(*fixture){
		"a crash": func(f *fixture) { f.restart() },
		"a restore": func(f *fixture) {
			f.tier.Configure(Settings{Incarnations: []Incarnation{{ID: 2, Owned: true}, {ID: 1}}})
		},
		"a fence": func(f *fixture) {
			f.tier.Configure(Settings{Incarnations: owner.Incarnations, Paused: true})
			f.tier.Configure(owner)
		},
	} {
		f := newFixture(t, 8, 60)
		f.must(f.upload(8))
		_, err := Exclusive(f.writer().Alone).Trim(Retention{Before: 1004, Bytes: math.MaxInt64})
		f.must(err)
		event(f)
		f.must(f.tier.FlushDeletes(t.Context()))
		flushed := len(f.names(".records"))
		f.tier.Configure(owner)
		f.tidy(keepAll)
		if swept := len(f.names(".records")); flushed != 4 || swept != 2 {
			t.Errorf("after %s, a flush leaves %d objects and a sweep %d; want 4 and 2", name, flushed, swept)
		}
	}
}

func TestTheDeleteQueueIsBoundedAndRetries(t *testing.T) {
	f := newFixture(t, 40, 60)
	f.must(f.upload(40))
	names := f.names("")
	f.tier.DeleteLater(names...)
	f.left = 3
	if err := f.tier.FlushDeletes(t.Context()); !errors.Is(err, errDown) {
		t.Errorf("a flush to a store that fails: %v", err)
	}
	f.left = math.MaxInt
	if f.must(f.tier.FlushDeletes(t.Context())); len(f.files) > 0 {
		t.Errorf("the retry leaves %q", f.names(""))
	}
	f.tier.DeleteLater(slices.Repeat(names[:1], maxQueuedDeletes+1)...)
	if queued, drops := len(f.tier.deletes.names), f.tier.DeleteDrops(); queued != maxQueuedDeletes || drops != 1 {
		t.Errorf("an overflow leaves %d files queued, and counts %d drops", queued, drops)
	}
}
