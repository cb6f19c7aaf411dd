package persistence_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

func segmentFiles(t testing.TB, dir, folder string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "segments", folder, "*.seg"))
	must(t, err)
	return files
}

const sharedFolder, packsFolder = "00000000", "*/packs"

func wantIndex(t testing.TB, l *persistence.Log, maxKeys, maxBytes int) {
	t.Helper()
	if keys, size, err := l.IndexForTest(); err != nil || keys > maxKeys || size > maxBytes {
		t.Fatalf("Badger has %d keys of %s in %d bytes, %v; want at most %d in %d", keys, l.Name(), size, err, maxKeys, maxBytes)
	}
}

func wantNothingPacked(t testing.TB, dir string) {
	t.Helper()
	if files := slices.Concat(segmentFiles(t, dir, sharedFolder), segmentFiles(t, dir, packsFolder)); len(files) > 0 {
		t.Fatalf("the store has %v, want no pack and no shared segment", files)
	}
}

// flipText damages the first place in files that has text.
func flipText(t *testing.T, files []string, text string) {
	t.Helper()
	for _, path := range files {
		b, err := os.ReadFile(path)
		must(t, err)
		if at := bytes.Index(b, []byte(text)); at >= 0 {
			flipAt(t, path, at)
			return
		}
	}
	t.Fatalf("%q is in none of %v", text, files)
}

func TestABusyLogIsPackedByItselfAndAQuietOneNeedsNoFile(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, dir)
		defer closeStore(t, s)
		busy, idle := newModelLog(t, s, "busy"), newModelLog(t, s, "quiet")
		idle.fill(t, s, 10)
		time.Sleep(35 * time.Second)
		wantNothingPacked(t, dir)

		busy.fill(t, s, 10_000)
		idle.fill(t, s, 10)
		if len(segmentFiles(t, dir, sharedFolder)) == 0 {
			t.Fatal("a busy node has no shared segment")
		}
		time.Sleep(35 * time.Second)
		wantIndex(t, busy.l, 4, 400)
		if files := slices.Concat(segmentFiles(t, dir, "*"), segmentFiles(t, dir, packsFolder)); len(files) != 1 {
			t.Errorf("the segments are %v, want one of the busy log", files)
		}
		busy.check(t, busy.l)
		idle.check(t, idle.l)
	})
}

func TestAStopLeavesNoPackedBatchForTheNextStartToRead(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	m := newModelLog(t, s, "a")
	for range 80 {
		w := m.write(7, 4000)
		w.Strict = true // into Badger, however busy the store is
		must(t, s.Do(w))
	}
	must(t, s.PackForTest(m.l))
	closeStore(t, s)
	s = open(t, dir)
	defer closeStore(t, s)
	if f, err := s.Figures(); err != nil || f.Badger.TableBytes > 128<<10 {
		t.Errorf("Badger's tables have %d bytes, %v; want at most 128 KiB", f.Badger.TableBytes, err)
	}
	m.check(t, m.open(t, s))
}

func TestOnlyAChannelsBacklogIsPacked(t *testing.T) {
	tier.Medium(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, dir)
		defer closeStore(t, s)
		flowing, stuck := openLog(t, s, "flowing", persistence.LogOptions{}), openLog(t, s, "stuck", persistence.LogOptions{})
		size := func(int) int { return 10_000 }
		for n := range 40 {
			submit(t, s, appendOf(flowing, n, size(n), 1))
			submit(t, s, appendOf(stuck, n, size(n), 1))
			trimTo(t, s, flowing, record.Offset(max(n-10, 0)))
			time.Sleep(3 * time.Second)
		}
		trimTo(t, s, flowing, 40)
		time.Sleep(130 * time.Second)
		if folders, _ := filepath.Glob(filepath.Join(dir, "segments", packsFolder)); len(folders) != 1 {
			t.Errorf("packed: %v; want only the channel that is stuck", folders)
		}
		wantIndex(t, stuck, 8, 32<<10)
		expect(t, stuck, seeds(40), size)
	})
}

func TestAStartConvertsWhatItFindsOnceThereIsRoom(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, dir)
		m := newModelLog(t, s, "a")
		m.fill(t, s, 2000)
		closeStore(t, s)
		s = open(t, dir, func(o *persistence.Options) { o.Offline = true })
		time.Sleep(10 * time.Second)
		closeStore(t, s)
		s = open(t, dir)
		defer closeStore(t, s)
		s.SimulateFullDisk(true)
		time.Sleep(20 * time.Second)
		wantNothingPacked(t, dir)
		s.SimulateFullDisk(false)
		time.Sleep(2 * time.Second)
		wantIndex(t, m.open(t, s), 1, 100)
		m.check(t, m.open(t, s))
	})
}

func TestManyLogsShareOneFsyncAndNeedNoTransaction(t *testing.T) {
	dir, g := t.TempDir(), newGate()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, dir, withFaults(g))
		defer closeStore(t, s)
		var logs []*modelLog
		for i := range 20 {
			logs = append(logs, newModelLog(t, s, fmt.Sprint(i)))
		}
		must(t, s.ShareForTest(true))
		release := g.block(segment.OpSync)
		var c collect
		for i, m := range logs {
			w := m.write(2, 100)
			w.Done = c.done(i)
			s.Submit(w)
			synctest.Wait()
		}
		if g.forget(); len(c.got) > 0 {
			t.Fatalf("%v were acknowledged before the fsync", c.got)
		}
		release()
		c.wg.Wait()
		if got := g.only(segment.OpSync, persistence.OpCommit); !slices.Equal(got, []string{segment.OpSync}) {
			t.Errorf("19 logs took %v, want one fsync", got)
		}

		// A replay puts shared frames between those of the log's own segment.
		for range 2 {
			must(t, s.Do(logs[0].write(1, 20_000)))
			must(t, s.Do(logs[0].write(5, 100)))
		}
		killed := open(t, copyOf(t, dir), skipChild)
		defer closeStore(t, killed)
		for _, m := range logs {
			m.check(t, m.open(t, killed))
		}
	})
}

func TestIndexingDelaysAcknowledgementsOnlyWhenItStalls(t *testing.T) {
	for size, indexedAfter := range map[int]time.Duration{100: time.Second, 20_000: 10 * time.Millisecond} {
		dir, g := t.TempDir(), newGate()
		synctest.Test(t, func(t *testing.T) {
			s := open(t, dir, withFaults(g))
			defer closeStore(t, s)
			m := newModelLog(t, s, "a")
			must(t, s.ShareForTest(true))
			release := g.block(persistence.OpCommit)
			must(t, s.Do(m.write(1, size)))
			time.Sleep(indexedAfter + time.Millisecond)
			must(t, s.Do(m.write(1, size))) // beside the blocked transaction
			killed := open(t, copyOf(t, dir), skipChild)
			defer closeStore(t, killed)
			m.check(t, m.open(t, killed))

			time.Sleep(50 * time.Millisecond)
			var c collect
			w := m.write(1, size)
			w.Done = c.done(0)
			s.Submit(w)
			if synctest.Wait(); len(c.got) > 0 {
				t.Errorf("a batch of %d bytes was acknowledged although Badger stalls", size)
			}
			release()
			c.wg.Wait()
			time.Sleep(indexedAfter + time.Millisecond)
			if synctest.Wait(); m.open(t, s).UnindexedForTest() {
				t.Errorf("batches of %d bytes were not indexed after the stall", size)
			}
			m.check(t, m.open(t, s))
		})
	}
}

func TestDamageToAnAcknowledgedFrameIsNotTakenForATornTail(t *testing.T) {
	needsPlaintext(t)
	for folder, size := range map[string]int{sharedFolder: 100, "00000001": 20_000} {
		dir := t.TempDir()
		var m *modelLog
		var damaged, torn string
		synctest.Test(t, func(t *testing.T) {
			s := open(t, dir)
			defer closeStore(t, s)
			m = newModelLog(t, s, "a")
			must(t, errors.Join(s.ShareForTest(true), s.Do(m.write(3, size))))
			time.Sleep(99 * time.Millisecond)
			must(t, s.Do(m.write(1, size)))
			damaged, torn = filepath.Join(dir, "..", folder+"-damaged"), filepath.Join(dir, "..", folder+"-torn")
			copyTree(t, dir, damaged)
			copyTree(t, dir, torn)
		})
		flipText(t, segmentFiles(t, torn, folder), m.text(3))
		mustBeIntact(t, torn)
		s := open(t, torn, skipChild)
		if got := content(t, m.open(t, s)); len(got) != 3 {
			t.Errorf("%s: %d batches are left before a torn tail, want 3", folder, len(got))
		}
		closeStore(t, s)

		flipText(t, segmentFiles(t, damaged, folder), m.text(1))
		wantRepaired(t, damaged, m, 1)
	}
}

// wantRepaired checks that damage is reported, and that a repair keeps all batches but the lost ones.
func wantRepaired(t *testing.T, dir string, m *modelLog, lost ...record.Offset) {
	t.Helper()
	r, err := persistence.Repair(dir, true, persistence.Options{Keys: suiteKeys, Log: quiet, SkipChild: true})
	if err != nil || len(r.Doubts) == 0 {
		t.Fatalf("the repair reports %v, %v; want the damage", r.Doubts, err)
	}
	mustBeIntact(t, dir)
	s := open(t, dir)
	defer closeStore(t, s)
	l := m.open(t, s)
	must(t, errors.Join(s.EvictSharedForTest(), s.PackForTest(l)))
	got := slices.DeleteFunc(content(t, l), func(b []byte) bool { return record.Batch(b).Blank() })
	want := slices.DeleteFunc(slices.Clone(m.batches), func(b modelBatch) bool { return slices.Contains(lost, b.offset) })
	if !slices.EqualFunc(got, want, func(got []byte, want modelBatch) bool { return bytes.Equal(got, want.payload) }) {
		t.Errorf("%d batches are left, want these %d", len(got), len(want))
	}
	wantIndex(t, l, 10, 64<<10)
}

func TestARepairKeepsEveryPackedBatchThatIsIntact(t *testing.T) {
	tier.Medium(t)
	needsPlaintext(t)
	whole := t.TempDir()
	s := open(t, whole)
	m := newModelLog(t, s, "a")
	m.fill(t, s, 1000)
	must(t, errors.Join(s.PackForTest(m.l), s.ShareForTest(true)))
	m.fill(t, s, 500)
	closeStore(t, s)

	dir := copyOf(t, whole)
	flipText(t, segmentFiles(t, dir, packsFolder), m.text(400))
	flipText(t, segmentFiles(t, dir, sharedFolder), m.text(1200))
	wantRepaired(t, dir, m, 400, 1200)

	dir = copyOf(t, whole)
	pack := segmentFiles(t, dir, packsFolder)[0]
	flipAt(t, pack, int(sizeOfFile(t, pack))-10) // in the directory
	wantRepaired(t, dir, m)

	dir = copyOf(t, whole)
	must(t, os.RemoveAll(filepath.Join(dir, "badger")))
	wantRepaired(t, dir, m)
}

func TestDamageThatWasHealedStopsNeitherPackingNorTheNextStart(t *testing.T) {
	for _, where := range []string{"Badger", "shared", "packed"} {
		dir := t.TempDir()
		s := open(t, dir)
		m := newModelLog(t, s, where)
		var told atomic.Bool
		m.l.OnDamage(func(*persistence.ErrDamaged) { told.Store(true) })
		must(t, s.ShareForTest(where == "shared"))
		m.fill(t, s, 500)
		pack := func() error { return errors.Join(s.EvictSharedForTest(), s.PackForTest(m.l)) }
		if where == "packed" {
			must(t, pack())
		}
		must(t, m.l.Corrupt(200))
		if err := pack(); err != nil || where != "packed" && !told.Load() {
			t.Errorf("%s: packing returns %v, and has reported the damage: %t", where, err, told.Load())
		}
		e, _, err := m.l.Find(200)
		must(t, err)
		_, err = m.l.Patch(e, m.batches[200].payload)
		must(t, errors.Join(err, pack()))
		wantIndex(t, m.l, 3, 1000)
		closeStore(t, s)
		s = open(t, dir, skipChild)
		m.check(t, m.open(t, s))
		closeStore(t, s)
	}
}

func TestADamagedBatchKeepsOnlyItsOwnSharedSegment(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	m := newModelLog(t, s, "a")
	must(t, s.ShareForTest(true))
	m.fill(t, s, 10)
	must(t, m.l.Corrupt(5))
	kept := segmentFiles(t, dir, sharedFolder)
	for range 2 {
		must(t, s.EvictSharedForTest())
		m.fill(t, s, 5000)
		closeStore(t, s)
		s = open(t, dir, skipChild)
		m.l = m.open(t, s)
		must(t, errors.Join(s.ShareForTest(true), s.EvictSharedForTest()))
		if left := segmentFiles(t, dir, sharedFolder); !slices.Equal(left, kept) {
			t.Errorf("%v are left, want %v", left, kept)
		}
	}
	defer closeStore(t, s)
	e, _, err := m.l.Find(5)
	must(t, err)
	_, err = m.l.Patch(e, m.batches[5].payload)
	must(t, errors.Join(err, s.EvictSharedForTest()))
	if left := segmentFiles(t, dir, sharedFolder); len(left) > 0 {
		t.Errorf("%v are left after the repair", left)
	}
	m.check(t, m.l)
}

func TestAStopWhoseLastCommitFailsIsNotClean(t *testing.T) {
	dir, g := t.TempDir(), newGate()
	s := open(t, dir, withFaults(g), func(o *persistence.Options) { o.Fatal = func(error) {} })
	m := newModelLog(t, s, "a")
	must(t, s.ShareForTest(true))
	g.mu.Lock()
	g.fail[persistence.OpCommit] = errors.New("the disk is gone")
	g.mu.Unlock()
	if m.fill(t, s, 10); s.Close() == nil {
		t.Error("the stop reports no error")
	}
	s = open(t, dir, skipChild)
	defer closeStore(t, s)
	m.check(t, m.open(t, s))
}

func TestADamagedTableIsReportedBeforeItStopsAStart(t *testing.T) {
	needsPlaintext(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, dir)
		m := newModelLog(t, s, "a")
		m.fill(t, s, 10)
		must(t, s.PurgeForTest())
		tables, _ := filepath.Glob(filepath.Join(dir, "badger", "*.sst"))
		flipText(t, tables, m.text(5))
		time.Sleep(21 * time.Second)
		if running, stop := s.Damage(), s.Close(); running == nil || stop == nil {
			t.Errorf("the running store reports %v, and its stop %v; want the damage from both", running, stop)
		}
	})
}

func TestDeletedRecordsLeaveRunsAndSharedSegments(t *testing.T) {
	tier.Medium(t)
	needsPlaintext(t)
	if runtime.GOOS != "linux" {
		t.Skip("holes are punched on Linux only")
	}
	dir := t.TempDir()
	s := open(t, dir)
	defer closeStore(t, s)
	must(t, s.ShareForTest(true))
	m, deleted := newModelLog(t, s, "a"), newModelLog(t, s, "deleted")
	m.fill(t, s, 2000)
	deleted.fill(t, s, 100)
	must(t, errors.Join(s.DeleteLog("deleted"), s.EvictSharedForTest()))
	gone := func(text string) {
		t.Helper()
		reclaimAll(t, s)
		for name, data := range readTree(t, filepath.Join(dir, "segments")) {
			if strings.Contains(data, text) {
				t.Errorf("%s is still in %s", text, name)
			}
		}
		m.check(t, m.l)
	}
	gone(deleted.text(99))
	must(t, s.Do(m.trim(10)))
	gone(m.text(9))
	n := 0
	m.compact(t, 1000, func() bool { n++; return n > 900 })
	gone(m.text(1008))
	must(t, s.Do(m.trim(500)))
	gone(m.text(509))
	must(t, s.Do(m.trim(len(m.batches))))
	reclaimAll(t, s)
	wantSegmentsBelow(t, dir, 0)
	m.fill(t, s, 500)
	must(t, s.EvictSharedForTest())
	m.check(t, m.l)
}
