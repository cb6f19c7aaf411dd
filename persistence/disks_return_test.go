package persistence_test

import (
	"errors"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/segment"
)

// elapse advances the fake clock.
func elapse(d time.Duration) { <-time.After(d) }

// reopen waits for the disks that can come back, and reopens the logs.
func (d *threeDisks) reopen(logs ...*modelLog) (err error) {
	elapse(3 * time.Second)
	for _, m := range logs {
		err = errors.Join(err, d.ReopenLog(m.l))
	}
	return err
}

// hang has the calls on a wait until end, and then answer with its error.
func (d *threeDisks) hang() (end func(error)) {
	var answer error
	thaw := make(chan struct{})
	d.inject(func(string) error { <-thaw; return answer })
	return func(err error) {
		answer = err
		d.fault.Store(nil)
		close(thaw)
	}
}

// keepReplayed drops from the model what the log has refused, and a replay has not found.
func (m *modelLog) keepReplayed(t *testing.T, acknowledged int) {
	t.Helper()
	kept := len(m.batches) - int(m.next-m.l.Next())
	if kept < acknowledged {
		t.Fatalf("%s has %d of %d acknowledged batches", m.name, kept, acknowledged)
	}
	m.next, m.index, m.batches = m.l.Next(), m.l.LastEntry().Index, m.batches[:kept]
}

func TestADiskThatOnlyHungComesBackWithItsLogs(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		d := openThreeDisks(t)
		hit, idle, interval := d.logOn(d.a, "hit"), d.logOn(d.a, "idle"), d.logOn(d.a, "interval")
		renewed := d.logOn(d.a, "renewed")
		idle.compact(t, 10, func() bool { return false })
		interval.flush = persistence.Interval(time.Hour)
		interval.open(t, d.Store)
		for range 2 {
			must(t, errors.Join(d.MoveLog(hit.l, d.a), d.MoveLog(idle.l, d.a), d.MoveLog(interval.l, d.a)))
			elapse(time.Minute) // background work would wait for a mutex, which stops the fake clock
			must(t, d.Do(interval.write(3, 100)))
			end, acknowledged := d.hang(), len(hit.batches)
			mustBeOffline(t, d.Do(hit.write(1, 20_000)))
			mustBeOffline(t, d.reopen(hit), d.reopen(idle))
			must(t, d.DeleteLog(renewed.name))
			end(nil)
			must(t, d.reopen(hit, idle, interval))
			hit.keepReplayed(t, acknowledged)
			d.mustWork(hit, idle, interval)
		}
		d.stop()
		mustBeIntact(t, d.main)
		d.start(hit, idle, interval)
		if d.mustWork(hit, idle, interval); len(d.Doubts()) > 0 {
			t.Errorf("the start reports %v", d.Doubts())
		}
	})
}

func TestLogsMatchAModelWhileTheirDiskComesAndGoes(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		rnd, d := random(t), openThreeDisks(t)
		models := []*modelLog{d.logOn(d.a, "a"), d.logOn(d.a, "also a")}
		away := t.TempDir()
		for range count(6, 200) {
			for range 20 {
				m := models[rnd.IntN(len(models))]
				if m.change(t, d.Store, rnd); rnd.IntN(8) == 0 {
					must(t, errors.Join(d.MoveLog(m.l, []string{d.a, d.a, d.b}[rnd.IntN(3)]), d.PackForTest(m.l), d.ReclaimForTest()))
				}
			}
			restart := rnd.IntN(3) == 0
			if restart {
				d.stop()
			}
			if d.exchange(d.a, away); restart {
				d.start(models...)
			}
			elapse(time.Duration(1+rnd.IntN(20)) * time.Second)
			d.exchange(d.a, away)
			must(t, d.reopen(models...))
			d.mustWork(models...)
		}
		d.stop()
		mustBeIntact(t, d.main)
		d.start(models...)
		d.mustWork(models...)
	})
}

func TestADiskWhoseWriteFailsAfterItHungStaysOffline(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		d := openThreeDisks(t)
		m := d.logOn(d.a, "a")
		elapse(time.Minute)
		end := d.hang()
		mustBeOffline(t, d.Do(m.write(1, 20_000)))
		end(syscall.EIO)
		if mustBeOffline(t, d.reopen(m)); !strings.Contains(d.info(d.a).Offline, "input/output error") {
			t.Errorf("the disk is %+v", d.info(d.a))
		}
	})
}

func TestADiskWhoseFsyncFailedStaysOffline(t *testing.T) {
	tier.Medium(t)
	for _, cause := range []error{syscall.EIO, syscall.EACCES} {
		synctest.Test(t, func(t *testing.T) {
			d := openThreeDisks(t)
			m := d.logOn(d.a, "a")
			d.failAt(segment.OpSync, cause)
			mustBeOffline(t, d.Do(m.write(1, 20_000)))
			d.fault.Store(nil)
			mustBeOffline(t, d.reopen(m))
		})
	}
}

func (d *threeDisks) copyOf(dir string) string {
	to := d.t.TempDir() + "/copy"
	must(d.t, exec.Command("cp", "-a", dir, to).Run())
	return to
}

// exchange swaps two directories.
func (d *threeDisks) exchange(a, b string) {
	must(d.t, errors.Join(os.Rename(a, a+".away"), os.Rename(b, a), os.Rename(a+".away", b)))
}

func TestADiskThatIsMountedLateIsReplayedAndChecked(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) { // no timer indexes the writes
		d := openThreeDisks(t)
		m, other := d.logOn(d.a, "a"), d.logOn(d.b, "b")
		d.stop()
		old := d.copyOf(d.a)
		d.start(m, other)
		must(t, d.Do(m.write(2, 20_000)))
		synctest.Wait()
		crashed, late, b := d.copyOf(d.main), d.copyOf(d.a), d.copyOf(d.b)
		d.stop()
		must(t, errors.Join(os.RemoveAll(d.a), os.Mkdir(d.a, 0o700)))
		d.main = crashed
		d.exchange(d.b, b)
		d.start(m, other)
		mustBeOffline(t, d.reopen(m))

		d.exchange(d.a, old)
		if mustBeOffline(t, d.reopen(m)); !strings.Contains(m.l.Offline().Error(), "an old copy") {
			t.Errorf("with an old copy: %v", m.l.Offline())
		}
		d.exchange(d.a, late)
		must(t, d.reopen(m))
		d.mustWork(m, other)
	})
}

func TestAnOlderMainDiskIsRefusedAlsoAfterItRanWithoutTheDataDisks(t *testing.T) {
	tier.Medium(t)
	d := newStoppedDisks(t)
	older := d.copyOf(d.main)
	d.start(d.onA, d.onB, d.spanning)
	d.mustWork(d.onA)
	added := d.logOn(d.a, "added")
	d.stop()
	d.exchange(d.main, older)
	refused := func() {
		t.Helper()
		before := d.tree()
		_, err := tryOpen(t, d.main, d.options)
		if wantErrorWith(t, err, "older than the data disk "+d.a); !maps.Equal(before, d.tree()) {
			t.Fatal("the refused start has changed files")
		}
	}
	refused()

	awayA, awayB := t.TempDir(), t.TempDir()
	d.exchange(d.a, awayA)
	d.exchange(d.b, awayB)
	d.start()
	for range 100 {
		must(t, d.Do(&persistence.Write{}))
	}
	d.stop()
	d.exchange(d.a, awayA)
	d.exchange(d.b, awayB)
	refused()

	must(t, d.repair()) // as if the newer one were lost
	d.startRepaired()
	d.onA.wantWithout(t, 0, 0)
	added.l = added.open(t, d.Store)
	added.wantWithout(t, 0, 0)
}

func TestACopyLocksTheOriginalOutOnlyOnceItIsWrittenTo(t *testing.T) {
	tier.Medium(t)
	d := newStoppedDisks(t)
	complete, partial := d.copyOf(d.a), d.copyOf(d.a)
	files, _ := filepath.Glob(partial + "/disk.segments/00000003-*")
	must(t, os.Truncate(files[0], 1000))

	d.exchange(d.a, partial)
	d.start(d.onA, d.onB)
	mustBeOffline(t, d.onA.l.Offline()) // although its own files are there
	d.mustWork(d.onB)
	d.stop()
	d.exchange(d.a, partial)

	for _, write := range []bool{false, true} {
		d.exchange(d.a, complete)
		d.start(d.onA)
		if d.onA.check(t, d.onA.l); write {
			d.mustWork(d.onA)
		}
		d.stop()
		d.exchange(d.a, complete)
		d.start(d.onA)
		if err := d.onA.l.Offline(); (err != nil) != write {
			t.Errorf("written to the copy: %v; the original says %v", write, err)
		}
		d.stop()
	}
}

func TestWhatACopyInTwoPassesLeavesIsNoLoss(t *testing.T) {
	tier.Medium(t)
	d := openThreeDisks(t)
	m, key := d.logOn(d.a, "a"), persistence.NodeKey("deleted")
	must(t, d.Do(&persistence.Write{Sets: []persistence.KV{{Key: key, Value: []byte("x")}}}))
	copied := d.copyOf(d.main)
	must(t, d.Do(m.write(40, 20_000)))
	must(t, errors.Join(d.Do(m.trim(len(m.batches)-2)), d.Do(&persistence.Write{Deletes: [][]byte{key}})))
	must(t, errors.Join(d.ReclaimForTest(), d.PurgeForTest()))
	d.stop()
	must(t, exec.Command("cp", "-a", "--remove-destination", d.main+"/.", copied).Run())
	d.exchange(d.main, copied)
	mustBeIntact(t, d.main)
	d.start(m)
	d.mustWork(m)
	if _, back, err := d.Get(key); back || err != nil {
		t.Errorf("a deleted key is back: %v, %v", back, err)
	}
}

func TestAReadOnlyDiskServesItsRecordsAndCanBeDrained(t *testing.T) {
	tier.Medium(t)
	d := newStoppedDisks(t)
	before := d.files(d.a)
	d.inject(func(string) error { return syscall.EROFS })
	d.Store = open(t, d.main, d.options)
	logs := []*modelLog{d.onA, d.spanning}
	for _, m := range logs {
		m.l = m.open(t, d.Store)
	}
	if d.mustWork(logs...); !d.info(d.a).ReadOnly {
		t.Fatalf("the disk is %+v", d.info(d.a))
	}
	snapshot, err := d.Snapshot()
	must(t, err)
	must(t, snapshot.Segments(func(_ string, content io.Reader) error { _, err := io.Copy(io.Discard, content); return err }))
	snapshot.Close()
	must(t, errors.Join(d.DrainDisk(d.a, true), d.MoveForTest(), d.RemoveDisk(d.a)))
	if d.mustWork(logs...); d.files(d.a) != before {
		t.Errorf("the disk has %d of its %d files", d.files(d.a), before)
	}
}

func TestAReplacedDiskLeavesItsPathAndStillCountsElsewhere(t *testing.T) {
	tier.Medium(t)
	d := newStoppedDisks(t)
	old := t.TempDir()
	d.exchange(d.a, old)
	d.start()
	wantErrorWith(t, d.ReplaceDisk(d.b), "is not offline")
	must(t, d.ReplaceDisk(d.a))
	d.stop()
	d.start(d.onA)
	d.mustWork(d.logOn(d.a, "new"))
	if mustBeOffline(t, d.onA.l.Offline()); d.info(d.a+".replaced-1").Logs != 2 {
		t.Errorf("the disks are %+v", d.Disks())
	}
	d.stop()
	d.listed = append(d.listed, old)
	d.start(d.onA, d.spanning)
	d.mustWork(d.onA, d.spanning)
}

func TestADiskThatIsBackIsListedSoBeforeItIsProbed(t *testing.T) {
	tier.Medium(t)
	d := newStoppedDisks(t)
	away := t.TempDir()
	d.exchange(d.a, away)
	d.start(d.onB)
	d.mustWork(d.onB)
	d.stop()
	d.exchange(d.a, away)

	var probes atomic.Int32
	d.inject(func(string) error {
		probes.Add(1)
		if list, err := os.ReadFile(d.main + "/disks/list"); err != nil || strings.Contains(string(list), "absentSince") {
			t.Errorf("after a kill, the probe would contradict the list %s (%v)", list, err)
		}
		return nil
	})
	d.Store = open(t, d.main, d.options)
	if d.stop(); probes.Load() == 0 {
		t.Error("the disk was not probed")
	}
}

func TestANewDiskThatIsAdmittedLateStillAgreesAfterARestart(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		d := newStoppedDisks(t)
		late := filepath.Join(t.TempDir(), "late")
		must(t, errors.Join(os.Mkdir(late, 0o700), os.WriteFile(late+"/witness", nil, 0o600)))
		d.listed = append(d.listed, late)
		d.start()
		must(t, os.Remove(late+"/witness"))
		must(t, d.reopen())
		m := d.logOn(late, "late")
		d.stop()
		d.start(m)
		d.mustWork(m)
	})
}

func TestFoldersThatAreSymbolicLinksKeepTheirFiles(t *testing.T) {
	tier.Medium(t)
	for _, folder := range []string{"badger", "segments"} {
		d := openThreeDisks(t)
		m := d.logOn(d.main, "moved")
		path, moved := filepath.Join(d.main, folder), filepath.Join(t.TempDir(), "moved")
		must(t, errors.Join(os.Rename(path, moved), os.Symlink(moved, path)))
		d.stop() // after the move, or sums would differ
		for range 2 {
			d.start(m)
			d.mustWork(m)
			d.stop()
		}
	}
}
