package persistence_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// overloaded is a store that is far behind with packing, and has 2 MB of writes to one topic queued.
type overloaded struct {
	*persistence.Store
	busy []*modelLog
	acks []collect // of each busy log
}

// withOverloaded runs test on a fake clock. Then it stops the store, and checks that each queued write
// was acknowledged in order and is stored.
func withOverloaded(t *testing.T, test func(*testing.T, *overloaded)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		noPacking := func(o *persistence.Options) { o.Offline = true }
		s := &overloaded{Store: open(t, dir, noPacking), acks: make([]collect, 40)}
		for i := range s.acks {
			s.busy = append(s.busy, newModelLog(t, s.Store, fmt.Sprint("busy", i)))
			s.busy[i].l.PaceAs("busy")
		}
		s.FallBehindForTest()
		for n := range 25 {
			for i, m := range s.busy {
				w := m.write(1, 2000)
				w.Done = s.acks[i].done(n)
				s.Submit(w)
			}
		}
		test(t, s)
		closeStore(t, s.Store)
		again := open(t, dir)
		defer closeStore(t, again)
		for i := range s.acks {
			if c := &s.acks[i]; len(c.got) != 25 || !slices.IsSorted(c.got) || errors.Join(c.errs...) != nil {
				t.Errorf("log %d has acknowledged %v, %v", i, c.got, c.errs)
			}
		}
		for _, m := range s.busy {
			m.check(t, m.open(t, again))
		}
	})
}

func (s *overloaded) acknowledged() (batches record.Offset) {
	synctest.Wait()
	for _, m := range s.busy {
		batches += m.l.Next()
	}
	return batches
}

func TestABacklogSlowsWritersAndKeepsThemOutOfBadger(t *testing.T) {
	withOverloaded(t, func(t *testing.T, s *overloaded) {
		time.Sleep(200 * time.Millisecond)
		if n := s.acknowledged(); n < 95 || n > 115 {
			t.Errorf("%d batches were acknowledged in 200 ms, want the 105 of the lowest rate", n)
		}
		f, err := s.Figures()
		if err != nil || f.Packing.PacedSeconds != 0.2 || f.Packing.SharedBytes < 2000*int64(s.acknowledged()) {
			t.Errorf("%+v, %v; want 0.2 paced seconds, and all batches in shared segments", f.Packing, err)
		}
		must(t, s.EvictSharedForTest())
		time.Sleep(5 * time.Millisecond)
		if n := s.acknowledged(); n != 1000 {
			t.Errorf("%d of 1000 batches were acknowledged after the eviction", n)
		}
	})
}

func TestOnlyTheBusyTopicWaitsForTheBacklog(t *testing.T) {
	withOverloaded(t, func(t *testing.T, s *overloaded) {
		within := func(what string, limit time.Duration, do func() error) {
			began := time.Now()
			if err := do(); err != nil || time.Since(began) > limit {
				t.Errorf("%s took %v, %v; want at most %v", what, time.Since(began), err, limit)
			}
		}
		write := func(w *persistence.Write) func() error { return func() error { return s.Do(w) } }
		offsets, other := newModelLog(t, s.Store, "offsets"), newModelLog(t, s.Store, "other")
		other.l.PaceAs("other")
		within("a quiet topic's batch", 6*time.Millisecond, write(other.write(1, 2000)))
		within("an offset commit", 0, write(offsets.write(1, 100)))
		within("a trim", 0, write(s.busy[0].trim(1)))
		within("an entry without records", 0, write(s.busy[1].lead(false)))
		within("a large batch", 0, write(s.busy[2].write(1, 100_000)))
		within("a change of the flush policy", 0, func() error {
			_, err := s.OpenLog(s.busy[3].name, persistence.LogOptions{Raft: true, Flush: persistence.Interval(time.Second)})
			return err
		})
		within("a deletion", 0, func() error { return s.DeleteLog(s.busy[4].name) })
		s.busy = slices.Delete(s.busy, 4, 5)
		m := s.busy[5]
		m.next, m.index, m.batches = m.batches[20].offset, m.batches[20].index-1, m.batches[:20]
		within("a truncation", 0, write(m.lead(true)))
		if n := s.acknowledged(); n > 200 {
			t.Errorf("%d batches of the busy topic were acknowledged meanwhile", n)
		}
	})
}

// A follower that is not needed for the quorum keeps receiving, and must not queue it all.
func TestALogThatHasGatheredEnoughWritesItToItsOwnSegment(t *testing.T) {
	withOverloaded(t, func(t *testing.T, s *overloaded) {
		s.acknowledged()
		before, err := s.Figures()
		must(t, err)
		began := time.Now()
		must(t, s.Do(s.busy[39].write(40, 2000)))
		after, err := s.Figures()
		if err != nil || time.Since(began) > 0 || after.Packing.SharedBytes != before.Packing.SharedBytes {
			t.Errorf("it took %v, and shared segments grew from %d to %d bytes, %v", time.Since(began), before.Packing.SharedBytes, after.Packing.SharedBytes, err)
		}
	})
}

func TestALogThatCannotBePackedPinsNoFurtherSharedSegment(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	defer closeStore(t, s)
	damaged, sound := newModelLog(t, s, "damaged"), newModelLog(t, s, "sound")
	must(t, s.ShareForTest(true))
	for i := range record.Offset(64) {
		damaged.fill(t, s, 1)
		must(t, errors.Join(s.CheckpointForTest(), damaged.l.Corrupt(i)))
	}
	pinned := segmentFiles(t, dir, sharedFolder)
	for range 3 {
		damaged.fill(t, s, 100)
		sound.fill(t, s, 100)
		if err, left := s.EvictSharedForTest(), segmentFiles(t, dir, sharedFolder); err == nil || !slices.Equal(left, pinned) {
			t.Fatalf("the eviction returns %v and leaves %v, want an error and %v", err, left, pinned)
		}
	}
	sound.check(t, sound.l)
}

// slowCommits is the Badger of a saturated node.
type slowCommits struct{}

func (slowCommits) Before(op, _ string) error {
	if op == persistence.OpCommit {
		time.Sleep(time.Millisecond)
	}
	return nil
}

func TestRetentionInManyLogsSharesItsCommits(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, dir, func(o *persistence.Options) { o.Faults = slowCommits{} })
		defer closeStore(t, s)
		for i := range 32 {
			m := newModelLog(t, s, fmt.Sprint(i))
			m.fill(t, s, 2)
			must(t, s.Do(m.trim(1)))
		}
		before := s.Sequence()
		must(t, s.TendForTest())
		if commits := s.Sequence() - before; commits == 0 || commits > 8 {
			t.Errorf("reclaiming 32 logs took %d commits, want 1 to 8", commits)
		}
	})
}
