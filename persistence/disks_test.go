package persistence_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/segment"
)

// threeDisks is a store with the data disks a and b. Faults are injected into a.
type threeDisks struct {
	*persistence.Store
	t          *testing.T
	main, a, b string
	listed     []string
	boot       string
	fault      atomic.Pointer[func(op string) error]
}

func openThreeDisks(t *testing.T) *threeDisks {
	root := t.TempDir()
	d := &threeDisks{t: t, main: root + "/main", a: root + "/a", b: root + "/b"}
	d.listed = []string{d.a, d.b}
	d.start()
	t.Cleanup(d.stop)
	return d
}

func (d *threeDisks) options(o *persistence.Options) {
	o.BootID = cmp.Or(d.boot, o.BootID)
	o.Disks, o.Faults, o.SegmentBytes, o.SkipChild, o.MainDiskLogs = d.listed, d, 300<<10, true, []string{"metadata"}
}

func (d *threeDisks) Before(op, path string) error {
	if fault := d.fault.Load(); fault != nil && strings.HasPrefix(path, d.a+"/") {
		return (*fault)(op)
	}
	return nil
}

func (d *threeDisks) inject(fault func(op string) error) { d.fault.Store(&fault) }

func (d *threeDisks) failAt(step string, err error) {
	d.inject(func(op string) error {
		if op == step {
			return err
		}
		return nil
	})
}

func (d *threeDisks) stop() { closeStore(d.t, d.Store) }

func (d *threeDisks) start(logs ...*modelLog) {
	d.fault.Store(nil)
	d.Store = open(d.t, d.main, d.options)
	for _, m := range logs {
		m.l = m.open(d.t, d.Store)
	}
}

// logOn returns a log with own and pack segments in dir.
func (d *threeDisks) logOn(dir, name string) *modelLog {
	m := newModelLog(d.t, d.Store, name)
	must(d.t, d.MoveLog(m.l, dir))
	must(d.t, d.Do(m.write(20, 20_000)))
	m.fill(d.t, d.Store, 300)
	must(d.t, errors.Join(d.CheckpointForTest(), d.PackForTest(m.l)))
	return m
}

func (d *threeDisks) info(dir string) persistence.DiskInfo {
	all := d.Disks()
	return all[slices.IndexFunc(all, func(i persistence.DiskInfo) bool { return i.Dir == dir })]
}

func (d *threeDisks) files(dir string) int {
	files, _ := filepath.Glob(dir + "/disk.segments/*")
	return len(files)
}

func (d *threeDisks) mustWork(logs ...*modelLog) {
	d.t.Helper()
	for _, m := range logs {
		must(d.t, d.Do(m.write(2, 20_000)))
		m.check(d.t, m.l)
	}
}

func mustBeOffline(t *testing.T, errs ...error) {
	t.Helper()
	for i, err := range errs {
		if !errors.Is(err, persistence.ErrOffline) {
			t.Fatalf("error %d is %v, want ErrOffline", i, err)
		}
	}
}

func TestNewLogsAreSpreadOverTheDisksThatAreNotCordoned(t *testing.T) {
	tier.Medium(t)
	d := openThreeDisks(t)
	d.CordonDisks([]string{d.main})
	homes, logs := map[string]int{}, map[*modelLog]string{}
	for i := range 6 {
		m := newModelLog(t, d.Store, fmt.Sprint(i))
		logs[m] = m.l.Location().Dir
		homes[logs[m]]++
	}
	for _, l := range []*persistence.Log{newModelLog(t, d.Store, "metadata").l, openLog(t, d.Store, "channel", persistence.LogOptions{})} {
		homes[l.Location().Dir]++
	}
	if homes[d.a] != 3 || homes[d.b] != 3 || homes[d.main] != 2 {
		t.Fatalf("the logs are in %v", homes)
	}
	if err := d.MoveLog(d.FindLog("0"), d.main); !errors.Is(err, persistence.ErrCordoned) {
		t.Fatalf("a move to a cordoned disk: %v", err)
	}
	d.stop()
	d.start()
	for m, want := range logs {
		if got := m.open(t, d.Store).Location().Dir; got != want {
			t.Errorf("after a restart %s is in %s, want %s", m.name, got, want)
		}
	}
}

func TestAFailedDiskCostsOnlyItsLogsUntilItIsBack(t *testing.T) {
	tier.Medium(t)
	for _, step := range []string{segment.OpWrite, segment.OpSync} {
		d := openThreeDisks(t)
		hit, idle, renewed, other := d.logOn(d.a, "hit"), d.logOn(d.a, "idle"), d.logOn(d.a, "renewed"), d.logOn(d.b, "other")
		acknowledged := len(hit.batches)
		d.failAt(step, syscall.EIO)
		var c collect
		for i, size := range []int{17_000, 16, 16} { // the small ones would go to Badger, behind a gap
			w := hit.write(1, size)
			w.Done = c.done(i)
			d.Submit(w)
		}
		c.wg.Wait()
		_, read := idle.l.ReadBatches(0, 1, 1, nil)
		mustBeOffline(t, append(c.errs, idle.l.Offline(), read)...)
		if info := d.info(d.a); info.Logs != 3 || !strings.Contains(info.Offline, "input/output error") {
			t.Fatalf("the disk is %+v", info)
		}
		_, err := d.RenewLog(renewed.name, persistence.LogOptions{Raft: true}, true, "its disk failed")
		must(t, err)
		renewed = newModelLog(t, d.Store, renewed.name)
		d.mustWork(other, renewed)
		must(t, d.TendForTest())
		d.stop()
		d.start(hit, idle, renewed, other)
		if hit.l.Next() < hit.batches[acknowledged].offset {
			t.Fatalf("the log ends at %d", hit.l.Next())
		}
		hit.next, hit.index, hit.batches = hit.l.Next(), hit.l.LastEntry().Index, hit.batches[:hit.l.Next()]
		d.mustWork(hit, idle, renewed, other)
		must(t, errors.Join(d.DeleteLog("hit"), d.DeleteLog("idle"), d.TendForTest()))
		if n := d.files(d.a); n != 0 {
			t.Fatalf("%d files are left on the disk", n)
		}
	}
}

func TestRecordsThatAFailedDiskHasNotFsyncedAreReportedWhenItIsBack(t *testing.T) {
	tier.Medium(t)
	d := openThreeDisks(t)
	m := d.logOn(d.a, "interval")
	m.flush = persistence.Interval(time.Hour)
	m.open(t, d.Store)
	must(t, d.Do(m.write(1, 100)))
	d.failAt(segment.OpSync, syscall.EIO)
	must(t, d.CheckpointForTest())
	mustBeOffline(t, m.l.Offline())
	for _, want := range []int{1, 0} {
		d.stop()
		d.start(m)
		if len(d.Doubts()) != want || m.l.Next() <= m.next {
			t.Fatalf("the log ends at %d, with %v; want %d reports and an offset gap", m.l.Next(), d.Doubts(), want)
		}
	}
}

func TestATruncationThatFindsItsDiskGoneDoesNotStopTheStore(t *testing.T) {
	tier.Medium(t)
	d := openThreeDisks(t)
	m, other := d.logOn(d.a, "cut"), d.logOn(d.b, "other")
	d.stop()
	d.start(m, other)
	d.inject(func(op string) error {
		if op == segment.OpSync {
			return os.RemoveAll(d.a)
		}
		return nil
	})
	m.next, m.index = m.batches[100].offset, m.batches[100].index-1
	mustBeOffline(t, d.Do(m.lead(true)))
	d.mustWork(other)
}

func TestALogOnADiskWithoutSpaceContinuesOnAnother(t *testing.T) {
	tier.Medium(t)
	d := openThreeDisks(t)
	for _, m := range []*modelLog{d.logOn(d.a, "begun"), newModelLog(t, d.Store, "without a segment")} {
		m.l = m.open(t, d.Store)
		must(t, d.MoveLog(m.l, d.a))
		d.failAt(segment.OpWrite, syscall.ENOSPC)
		d.mustWork(m)
		if info := d.info(d.a); !info.Full || info.Offline != "" || m.l.Location().Dir == d.a || d.Writable() != nil {
			t.Fatalf("the disk is %+v, and the log at %+v", info, m.l.Location())
		}
		d.stop()
		mustBeIntact(t, d.main)
		d.start(m)
		d.mustWork(m)
	}
}

func TestAHungDiskDelaysNoOtherAndGoesOffline(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		d := openThreeDisks(t)
		hit, other := d.logOn(d.a, "hit"), d.logOn(d.b, "other")
		interval := d.logOn(d.a, "interval")
		interval.flush = persistence.Interval(time.Hour)
		interval.open(t, d.Store)
		time.Sleep(time.Minute) // background work would wait for a mutex, which stops the fake clock
		must(t, d.Do(interval.write(1, 100)))
		thaw := make(chan struct{})
		defer close(thaw)
		d.inject(func(string) error { <-thaw; return syscall.EIO })
		began, done := time.Now(), make(chan error)
		go func() { done <- d.Do(hit.write(1, 20_000)) }()
		time.Sleep(5 * time.Second)
		d.mustWork(other)
		_, err := other.l.Mark()
		must(t, err)
		if !hit.l.OnSlowDisk() || other.l.OnSlowDisk() || d.SampleLatency(false) > time.Second || time.Since(began) > 6*time.Second {
			t.Errorf("after %v the disks are %+v", time.Since(began), d.Disks())
		}
		mustBeOffline(t, <-done)
		if waited := time.Since(began); waited < 30*time.Second || waited > 32*time.Second {
			t.Errorf("the write has waited %v", waited)
		}
		d.stop()
	})
}

func TestAMissingOrSwappedDiskIsNotTakenForAnEmptyOne(t *testing.T) {
	tier.Medium(t)
	d := openThreeDisks(t)
	onA, onB := d.logOn(d.a, "a"), d.logOn(d.b, "b")
	d.stop()
	away := t.TempDir() + "/away"
	must(t, errors.Join(os.Rename(d.a, away), os.Mkdir(d.a, 0o700)))
	d.start(onA, onB)
	mustBeOffline(t, onA.l.Offline())
	d.mustWork(onB)
	d.stop()
	must(t, os.Remove(d.a)) // nothing was written to the mount point

	must(t, errors.Join(os.Rename(d.b, d.a), os.Rename(away, d.b)))
	d.start(onA, onB)
	d.mustWork(onA, onB)
	d.stop()

	for want, dir := range map[string]string{"is empty: mount that disk": away, "is a data disk": d.a, "is not listed": d.main} {
		_, err := tryOpen(t, dir, d.options, func(o *persistence.Options) { o.Disks = []string{d.b} })
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("opening %s: %v, want %q", dir, err, want)
		}
	}
}

func TestARebootWithAnOfflineDiskIsNoPowerCut(t *testing.T) {
	tier.Medium(t)
	d := openThreeDisks(t)
	logs := []*modelLog{d.logOn(d.a, "a"), d.logOn(d.b, "b")}
	for _, m := range logs {
		m.flush = persistence.Interval(time.Hour)
		m.open(t, d.Store)
	}
	d.mustWork(logs...)
	for i, rename := range [][2]string{{d.a, d.a + "1"}, {d.a + "1", d.a + "2"}, {d.a + "2", d.a}} {
		d.stop()
		must(t, os.Rename(rename[0], rename[1]))
		d.boot = fmt.Sprintf("%032d", i+1)
		if d.start(logs...); len(d.Doubts()) > 0 {
			t.Fatalf("start %d reports %v", i, d.Doubts())
		}
	}
	d.mustWork(logs...)
}

func TestAStoreOpensWithoutADiskThatWasLostInACrash(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) { // no timer indexes the writes
		d := openThreeDisks(t)
		m, other := d.logOn(d.a, "a"), d.logOn(d.b, "b")
		must(t, d.ShareForTest(true))
		for _, size := range []int{20_000, 16, 16, 20_000} {
			must(t, d.Do(m.write(1, size)))
		}
		synctest.Wait()
		crashed, a, b := d.copyOf(d.main), d.copyOf(d.a), d.copyOf(d.b)
		d.stop()
		d.main = crashed
		d.exchange(d.a, a)
		d.exchange(d.b, b)
		must(t, os.Rename(d.a, d.a+".away"))
		d.start(m, other)
		mustBeOffline(t, m.l.Offline())
		d.mustWork(other)
		d.stop()
		must(t, os.Rename(d.a+".away", d.a))
		d.start(m, other)
		d.mustWork(m, other)
	})
}

func TestAStartWithALostLinkIsRefusedAndKeepsItsFile(t *testing.T) {
	tier.Medium(t)
	d := openThreeDisks(t)
	m, other := d.logOn(d.a, "a"), d.logOn(d.b, "b")
	d.stop()
	must(t, os.RemoveAll(d.b)) // so that the next stop is not clean
	d.start(other)
	d.stop()
	links, _ := filepath.Glob(d.main + "/segments/00000001/*.seg")
	must(t, os.Rename(links[0], d.b))
	_, err := tryOpen(t, d.main, d.options)
	wantErrorWith(t, err, "the main directory is incomplete")
	must(t, os.Rename(d.b, links[0]))
	d.start(m)
	d.mustWork(m)
}

func TestNoDataDiskIsPutAmongTheStoresOwnFiles(t *testing.T) {
	tier.Medium(t)
	main, alias := t.TempDir(), t.TempDir()+"/alias"
	with := func(disk string) func(*persistence.Options) {
		return func(o *persistence.Options) { o.Disks = []string{disk} }
	}
	if _, err := tryOpen(t, main, with(main+"/disks/1")); !errors.Is(err, persistence.ErrDiskList) {
		t.Fatalf("a disk in the place of a link: %v", err)
	}
	must(t, os.Symlink(main, alias))
	for range 2 {
		s := open(t, main, with(alias))
		if why := s.Disks()[1].Offline; !strings.Contains(why, "main directory") {
			t.Errorf("the second name is offline for %q", why)
		}
		closeStore(t, s)
	}
}

func TestALogReturnsToOneDiskAfterThatWasFull(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		d := openThreeDisks(t)
		m := d.logOn(d.a, "a")
		m.l.FillDiskForTest()
		if d.mustWork(m); len(m.l.Location().Bytes) != 2 {
			t.Fatalf("the log is at %+v", m.l.Location())
		}
		time.Sleep(65 * time.Second)
		if d.mustWork(m); len(m.l.Location().Bytes) != 1 || m.l.Location().Dir != d.a {
			t.Fatalf("a minute later the log is at %+v", m.l.Location())
		}
	})
}

func TestADrainedDiskCanBeRemoved(t *testing.T) {
	tier.Medium(t)
	d := openThreeDisks(t)
	m := d.logOn(d.a, "a")
	m.compact(t, 5, func() bool { return false })
	if err := d.RemoveDisk(d.a); err == nil {
		t.Fatal("a disk with segments was removed")
	}
	must(t, d.DrainDisk(d.a, true))
	d.stop()
	d.start(m)
	d.mustWork(m)
	must(t, errors.Join(d.MoveForTest(), d.RemoveDisk(d.a), os.Remove(d.a)))
	d.stop()
	d.listed = []string{d.b}
	d.start(m)
	if d.mustWork(m); len(d.Disks()) != 2 {
		t.Fatalf("the disks are %+v", d.Disks())
	}
}

func TestLogsMatchAModelWhileTheyMoveBetweenDisks(t *testing.T) {
	tier.Slow(t)
	rnd, d := random(t), openThreeDisks(t)
	models := []*modelLog{d.logOn(d.a, "a"), d.logOn(d.b, "b")}
	for range count(3, 100) {
		stop := maintain(t, d.Store, []*persistence.Log{models[0].l, models[1].l})
		stopMoving := task.Background(t.Context(), func(ctx context.Context) {
			for range task.Ticks(ctx.Done(), 3*time.Millisecond) {
				if err := d.MoveForTest(); err != nil {
					t.Error(err)
				}
			}
		})
		t.Cleanup(func() { stop(); stopMoving() })
		for range 60 {
			m := models[rnd.IntN(len(models))]
			if m.change(t, d.Store, rnd); rnd.IntN(4) == 0 {
				must(t, d.MoveLog(m.l, []string{d.main, d.a, d.b}[rnd.IntN(3)]))
				m.check(t, m.l)
			}
		}
		stop()
		stopMoving()
		d.stop()
		files := d.files(d.a) + d.files(d.b)
		mustBeIntact(t, d.main)
		d.start(models...)
		if now := d.files(d.a) + d.files(d.b); now != files {
			t.Fatalf("the start left %d of %d files", now, files)
		}
		d.mustWork(models...)
	}
}
