package persistence_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

func repairOptions() persistence.Options {
	return persistence.Options{Keys: suiteKeys, Log: quiet, SkipChild: true, MinFree: 1 << 20}
}

// wantAllBut checks that dir has the batches of m except one, in packed runs.
func wantAllBut(t *testing.T, dir string, m *modelLog, lost record.Offset) {
	t.Helper()
	mustBeIntact(t, dir)
	s := open(t, dir, skipChild, func(o *persistence.Options) { o.Offline = true })
	defer closeStore(t, s)
	l := m.open(t, s)
	got := slices.DeleteFunc(content(t, l), func(b []byte) bool { return record.Batch(b).Blank() })
	want := slices.DeleteFunc(slices.Clone(m.batches), func(b modelBatch) bool { return b.offset == lost })
	if !slices.EqualFunc(got, want, func(got []byte, want modelBatch) bool { return bytes.Equal(got, want.payload) }) {
		t.Errorf("%d batches are left, want these %d", len(got), len(want))
	}
	wantIndex(t, l, 8+len(want)/2000, 1000+len(want)/10)
}

// eachHarm runs test on a copy of dir, and on one without Badger.
func eachHarm(t *testing.T, dir string, test func(t *testing.T, dir string)) {
	t.Run("with Badger", func(t *testing.T) { test(t, copyOf(t, dir)) })
	must(t, os.RemoveAll(filepath.Join(dir, "badger")))
	t.Run("without Badger", func(t *testing.T) { test(t, dir) })
}

func TestARepairKeepsNothingInMemoryForEachBatch(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	s := open(t, dir)
	m := newModelLog(t, s, "a")
	must(t, s.ShareForTest(true))
	for range 150 {
		must(t, s.Do(m.write(1000, 40)))
	}
	must(t, errors.Join(s.EvictSharedForTest(), s.PackForTest(m.l), m.l.Corrupt(1000)))
	closeStore(t, s)
	eachHarm(t, dir, func(t *testing.T, dir string) {
		var began, grown int64
		o, reports := repairOptions(), 0
		o.Progress = func(_ string, done, _ int64) {
			if reports++; done > 0 && reports%10 != 0 {
				return
			}
			var stats runtime.MemStats
			runtime.GC()
			if runtime.ReadMemStats(&stats); done == 0 {
				began = int64(stats.HeapAlloc)
			}
			grown = max(grown, int64(stats.HeapAlloc)-began)
		}
		_, err := persistence.Repair(dir, true, o)
		if must(t, err); reports < 100 || grown > 20<<20 { // the sorter's buffer, but no frames
			t.Errorf("a step added %d bytes to the heap, in %d reports of progress", grown, reports)
		}
		wantAllBut(t, dir, m, 1000)
	})
}

func TestARepairThatIsKilledAtAnyStepIsFinishedByTheNext(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	s := open(t, dir)
	m := newModelLog(t, s, "a")
	must(t, s.Do(m.write(1, 40_000))) // so that nothing of the generation is inline
	m.fill(t, s, 2000)
	n := 0
	m.compact(t, 1000, func() bool { n++; return n%2 == 0 })
	must(t, errors.Join(s.CheckpointForTest(), s.PackForTest(m.l), m.l.Corrupt(1500)))
	closeStore(t, s)
	eachHarm(t, dir, func(t *testing.T, dir string) {
		steps := &stepCopies{t: t, dir: dir, dirs: map[string]string{}}
		o := repairOptions()
		o.Faults = steps
		steps.on.Store(true)
		_, err := persistence.Repair(dir, true, o)
		must(t, err)
		wantAllBut(t, dir, m, 1500)
		left := tier.Count(4, len(steps.dirs))
		for step, killed := range steps.dirs { // in random order
			if left--; left < 0 {
				break
			}
			t.Run(step, func(t *testing.T) {
				_, err := persistence.Repair(killed, true, repairOptions()) // does nothing if it looks intact
				must(t, err)
				wantAllBut(t, killed, m, 1500)
			})
		}
	})
}

func TestARepairNamesRecordsThatWereWrittenJustBeforeAnEarlierKill(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, skipChild)
	l := openLog(t, s, "a", persistence.LogOptions{})
	checkpoint := filepath.Join(dir, "witness")
	lagging, err := os.ReadFile(checkpoint)
	must(t, err)
	submit(t, s, appendOf(l, 0, 100, 5))
	closeStore(t, s)
	must(t, os.WriteFile(checkpoint, lagging, 0o600)) // as a kill leaves it
	closeStore(t, open(t, dir, skipChild))

	must(t, os.RemoveAll(filepath.Join(dir, "badger")))
	report, err := persistence.Repair(dir, true, repairOptions())
	must(t, err)
	if !slices.ContainsFunc(report.Doubts, func(d persistence.Doubt) bool { return d.Log == "a" && d.First == 0 && d.Next == 5 }) {
		t.Errorf("the repair reports %v, want the offsets 0 to 4", report.Doubts)
	}
}

func TestARepairWithoutBadgerKeepsPartitionsWithoutSegments(t *testing.T) {
	tier.Medium(t)
	dir, killed := t.TempDir(), filepath.Join(t.TempDir(), "killed")
	s := open(t, dir, skipChild)
	inline, shared, deleted := newModelLog(t, s, "topic/a/0"), newModelLog(t, s, "topic/a/1"), newModelLog(t, s, "topic/b/0")
	must(t, errors.Join(s.Do(inline.write(3, 40)), s.ShareForTest(true), s.Do(shared.write(3, 40)), s.Do(deleted.write(3, 40)), s.DeleteLog(deleted.name)))
	copyTree(t, dir, killed)
	closeStore(t, s)
	for _, dir := range []string{dir, killed} {
		must(t, os.RemoveAll(filepath.Join(dir, "badger")))
		report, err := persistence.Repair(dir, true, repairOptions())
		must(t, err)
		if len(report.Logs) != 2 || report.Logs[0].Next < 3 {
			t.Fatalf("the repair leaves %+v, want the two live logs, after their old offsets", report.Logs)
		}
		openEnded := func(d persistence.Doubt) bool { return d.Log == inline.name && d.First == d.Next }
		if slices.ContainsFunc(report.Doubts, openEnded) != (dir == killed) {
			t.Errorf("%s: the repair reports %v, want a range without an end only after the kill", dir, report.Doubts)
		}
		wantAllBut(t, dir, shared, -1)
	}
}

func TestACheckPassesAFlipInASharedSegmentOnlyIfEveryBatchIsIntact(t *testing.T) {
	tier.Long(t)
	whole := t.TempDir()
	s := open(t, whole, skipChild)
	m := newModelLog(t, s, "a")
	must(t, errors.Join(s.ShareForTest(true), s.Do(m.write(2, 40))))
	closeStore(t, s)
	found := map[bool]int{}
	for at := 0; at < min(700, int(sizeOfFile(t, segmentFiles(t, whole, sharedFolder)[0]))); at += 29 {
		dir := copyOf(t, whole)
		flipAt(t, segmentFiles(t, dir, sharedFolder)[0], at)
		report, err := persistence.Check(dir, repairOptions())
		must(t, err)
		if found[len(report.Doubts) > 0]++; len(report.Doubts) == 0 {
			s := open(t, dir, skipChild)
			must(t, s.EvictSharedForTest())
			m.check(t, m.open(t, s))
			closeStore(t, s)
		}
	}
	if found[true] == 0 || found[false] == 0 {
		t.Errorf("flips by whether they were reported: %v, want some in payloads and some beside them", found)
	}
}
