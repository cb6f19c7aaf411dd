package persistence_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/segment"
)

func hundredBytes(int) int { return 100 }

func withFsync(w *persistence.Write) *persistence.Write {
	w.Fsync = true
	return w
}

func TestAWriteWithFsyncCostsAnIntervalLogOneFsyncAndIsSoonIndexed(t *testing.T) {
	dir, interval := t.TempDir(), persistence.LogOptions{Flush: persistence.Interval(time.Hour)}
	synctest.Test(t, func(t *testing.T) {
		g := newGate()
		s := open(t, dir, withFaults(g))
		defer closeStore(t, s)
		l := openLog(t, s, "a", interval)
		submit(t, s, appendOf(l, 0, 100, 1))
		g.forget()
		submit(t, s, withFsync(appendOf(l, 1, 100, 1)))
		if got := g.only(segment.OpWrite, segment.OpSync, persistence.OpCommit); !slices.Equal(got, []string{segment.OpWrite, segment.OpSync}) {
			t.Errorf("acknowledged after %v, want a write and an fsync", got)
		}
		crashed := open(t, copyOf(t, dir))
		defer closeStore(t, crashed)
		expect(t, openLog(t, crashed, "a", interval), []int{0, 1}, hundredBytes)
		<-time.After(100 * time.Millisecond)
		if len(g.only(persistence.OpCommit)) == 0 {
			t.Error("it is not in Badger after 100 ms")
		}
	})
}

func TestAWriteWithFsyncFailsIfTheFsyncOfEarlierOnesDoes(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		g, boom := newGate(), errors.New("the disk is gone")
		s := open(t, dir, withFaults(g), func(o *persistence.Options) { o.Fatal = func(error) {} })
		l := openLog(t, s, "a", persistence.LogOptions{Flush: persistence.Interval(time.Second)})
		submit(t, s, appendOf(l, 0, 100, 1))
		g.mu.Lock()
		g.fail[segment.OpSync] = boom
		g.mu.Unlock()
		release := g.block(segment.OpSync)
		<-g.held // the interval's fsync, which alone will fail
		g.mu.Lock()
		clear(g.fail)
		g.mu.Unlock()
		done := make(chan error, 1)
		w := withFsync(appendOf(l, 1, 100, 1))
		w.Done = func(err error) { done <- err }
		s.Submit(w)
		synctest.Wait()
		release()
		if err := <-done; !errors.Is(err, boom) {
			t.Errorf("the write got %v, want %v", err, boom)
		}
		if err := s.Close(); !errors.Is(err, boom) {
			t.Errorf("close: %v, want %v", err, boom)
		}
	})
}

func TestAStrictEntryCostsAnIntervalLogOneCommitAndKeepsItsPlace(t *testing.T) {
	dir, interval := t.TempDir(), persistence.LogOptions{Raft: true, Flush: persistence.Interval(time.Hour)}
	synctest.Test(t, func(t *testing.T) {
		g := newGate()
		s := open(t, dir, withFaults(g))
		defer closeStore(t, s)
		l := openLog(t, s, "a", interval)
		for n, step := range []struct {
			strict bool
			waits  []string
		}{
			{true, []string{persistence.OpCommit}},
			{false, nil},
			{true, []string{segment.OpSync, persistence.OpCommit}}, // for the one before
			{true, []string{persistence.OpCommit}},
			{false, nil},
		} {
			w := appendOf(l, n, 100, 1)
			w.Strict, w.Appends[0].Index, w.Appends[0].Term = step.strict, uint64(n+1), 1
			g.forget()
			submit(t, s, w)
			synctest.Wait()
			if got := slices.Compact(g.only(segment.OpSync, persistence.OpCommit)); !slices.Equal(got, step.waits) {
				t.Errorf("entry %d waited for %v, want %v", n+1, got, step.waits)
			}
		}
		crashed := open(t, copyOf(t, dir))
		defer closeStore(t, crashed)
		expect(t, openLog(t, crashed, "a", interval), []int{0, 1, 2, 3, 4}, hundredBytes)
	})
}
