package persistence_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
	"github.com/sluicehq/sluice/persistence"
)

// A packing writer appends to Raft logs through Badger, shared segments and their own, and packs,
// trims and purges meanwhile. A batch's content follows from its offset.

const packingLogs, packingKept = 3, 1500

func packingSize(offset int) int { return 100 + btoi(offset%600 == 599)*20_000 }

// killAtStep ends the process before its n-th step of any name.
type killAtStep struct{ killAt }

func (k *killAtStep) Before(op, path string) error {
	if op == persistence.OpWitness {
		return nil
	}
	return k.killAt.Before("", path)
}

func (c childSettings) writePacking() error {
	var kill killAtStep
	steps, _ := strconv.ParseInt(c.kill, 10, 64)
	kill.left.Store(steps)
	s, err := persistence.Open(c.dir, persistence.Options{Keys: suiteKeys, Log: quiet, MinFree: 1 << 20, SegmentBytes: 200 << 10, SkipChild: true, Faults: &kill, Disks: disksBeside(c.dir)})
	if err != nil {
		return err
	}
	for round := range c.writes {
		errs := make([]error, packingLogs, packingLogs+3)
		errs = append(errs, s.ShareForTest(round%3 > 0))
		if round%3 == 2 {
			s.FallBehindForTest()
		}
		var wg sync.WaitGroup
		for i := range packingLogs {
			wg.Go(func() { errs[i] = appendAndPack(s, strconv.Itoa(i)) })
		}
		var failed error
		if round%3 == 2 {
			failed = errors.Join(s.EvictSharedForTest(), s.ReclaimForTest(), s.PurgeForTest())
		}
		failed = errors.Join(failed, moveAround(s, round))
		wg.Wait()
		if err := errors.Join(append(errs, failed)...); err != nil {
			return err
		}
	}
	return s.Close()
}

// disksBeside returns the data disks that a test has made for the store in dir.
func disksBeside(dir string) []string {
	found, _ := filepath.Glob(dir + ".disk*")
	return found
}

// moveAround moves each log to another disk in each round, if there are several.
func moveAround(s *persistence.Store, round int) (err error) {
	all := s.Disks()
	for i, l := range s.RaftLogs() {
		err = errors.Join(err, s.MoveLog(l, all[(round+i)%len(all)].Dir))
	}
	return errors.Join(err, s.MoveForTest())
}

func appendAndPack(s *persistence.Store, name string) error {
	l, err := s.OpenLog(name, persistence.LogOptions{Raft: true})
	if err != nil {
		return err
	}
	l.PaceAs(name)
	for range 3 {
		w, first := &persistence.Write{Each: true}, int(l.Next())
		for n := first; n < first+100; n++ {
			w.Appends = append(w.Appends, persistence.Append{Log: l, Count: 1, Payload: batch(n, packingSize(n)), Index: uint64(n + 1), Term: 1})
		}
		if err := s.Do(w); err != nil {
			return err
		}
		fmt.Printf("%s 0 %d\n", name, l.Next())
	}
	if to := l.Next() - packingKept; to > l.Start()+500 {
		mark := persistence.Mark{EntryID: persistence.EntryID{Index: uint64(to), Term: 1}, Next: to}
		err = s.Do(&persistence.Write{Trims: []persistence.Trim{{Log: l, To: to}}, Sets: []persistence.KV{mark.Set(l)}})
	}
	return errors.Join(err, s.PackForTest(l))
}

func verifyPacking(t *testing.T, dir string, acks []ack) {
	t.Helper()
	s := open(t, dir, skipChild, func(o *persistence.Options) { o.Disks = disksBeside(dir) })
	defer closeStore(t, s)
	for _, a := range acks {
		if l := s.FindLog(a.log); l == nil || int64(l.Next()) < a.base {
			t.Fatalf("log %s has lost records that were acknowledged up to %d", a.log, a.base)
		}
	}
	for _, l := range s.RaftLogs() {
		if l.Start() > max(l.Next()-packingKept, 0) {
			t.Fatalf("log %s spans only %d to %d", l.Name(), l.Start(), l.Next())
		}
		expect(t, l, seeds(int(l.Next()))[l.Start():], packingSize)
	}
	totals.Records(100*len(acks), 0)
}

func TestAKillAtEachStepOfSharingAndPackingLosesNothing(t *testing.T) {
	tier.Slow(t)
	rnd, aged := random(t), t.TempDir()
	before, _ := startWriter(t, childSettings{dir: aged, writes: 6, packing: true}, func(int, *os.Process) {})
	stride := 20
	if full() {
		stride = 1
	}
	for name, from := range map[string]string{"new": t.TempDir(), "aged": aged} {
		for step, crashed := 1+rnd.IntN(stride), true; crashed && !t.Failed(); step += stride {
			t.Run(fmt.Sprint(name, step), func(t *testing.T) {
				c := childSettings{dir: copyOf(t, from), writes: 3, kill: strconv.Itoa(step), packing: true}
				var acks []ack
				if acks, crashed = startWriter(t, c, func(int, *os.Process) {}); from == aged {
					acks = append(acks, before...)
				}
				c.kill = strconv.Itoa(1 + rnd.IntN(15)) // and again, mostly during the replay
				more, _ := startWriter(t, c, func(int, *os.Process) {})
				verifyPacking(t, c.dir, append(acks, more...))
			})
		}
	}
}

func TestSharingAndPackingLoseNothingWhenThePlugIsPulled(t *testing.T) {
	tier.Slow(t)
	dir, remount := mounted(t)
	rnd, store := random(t), filepath.Join(dir, "store")
	for range count(3, 300) {
		after := 1 + rnd.IntN(80)
		acks, _ := startWriter(t, childSettings{dir: store, writes: 1000, packing: true}, func(n int, p *os.Process) {
			if n == after {
				must(t, errors.Join(p.Kill(), shutdownNow(dir)))
			}
		})
		totals.Add(totals.PowerCuts, 1)
		remount()
		verifyPacking(t, store, acks[:after])
	}
}

func TestAKillWhileSegmentsMoveBetweenDisksLosesNothing(t *testing.T) {
	tier.Slow(t)
	rnd, store := random(t), filepath.Join(t.TempDir(), "store")
	must(t, errors.Join(os.Mkdir(store+".disk1", 0o700), os.Mkdir(store+".disk2", 0o700)))
	for range count(5, 300) {
		acks, _ := startWriter(t, childSettings{dir: store, writes: 1000, kill: strconv.Itoa(1 + rnd.IntN(300)), packing: true}, func(int, *os.Process) {})
		verifyPacking(t, store, acks)
	}
}

func TestMovesBetweenDisksLoseNothingWhenThePlugIsPulled(t *testing.T) {
	tier.Slow(t)
	dir, remount := mounted(t)
	disk, remountDisk := mounted(t)
	rnd, store := random(t), filepath.Join(dir, "store")
	must(t, errors.Join(os.Symlink(disk, store+".disk"), durable.SyncDir(dir)))
	for range count(3, 300) {
		after := 1 + rnd.IntN(80)
		acks, _ := startWriter(t, childSettings{dir: store, writes: 1000, packing: true}, func(n int, p *os.Process) {
			if n == after {
				must(t, errors.Join(p.Kill(), shutdownNow(disk), shutdownNow(dir)))
			}
		})
		totals.Add(totals.PowerCuts, 1)
		remount()
		remountDisk()
		verifyPacking(t, store, acks[:after])
	}
}

func TestAStoreConvertsInLessFreeSpaceThanItHoldsAndTakesWritesMeanwhile(t *testing.T) {
	tier.Long(t)
	volume, _ := mounted(t)
	dir := filepath.Join(volume, "store")
	reserve := func(o *persistence.Options) { o.MinFree = 0 }
	synctest.Test(t, func(t *testing.T) {
		s := open(t, dir, reserve)
		m := newModelLog(t, s, "a")
		for range 2000 { // 56 MB, all in Badger as earlier releases leave them
			w := m.write(7, 4000)
			w.Strict = true
			must(t, s.Do(w))
		}
		closeStore(t, s)
		wantNothingPacked(t, dir)

		s = open(t, dir, reserve)
		defer closeStore(t, s)
		m.l = m.open(t, s)
		disk, err := s.Disk()
		must(t, err)
		must(t, exec.Command("fallocate", "-l", fmt.Sprint(disk.Free-disk.ResumeAt-40<<20), filepath.Join(volume, "filler")).Run())
		for range 90 {
			must(t, s.Do(m.write(1, 16)))
			time.Sleep(time.Second)
		}
		wantIndex(t, m.l, 200, 64<<10)
		m.check(t, m.l)
	})
}
