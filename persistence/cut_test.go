package persistence_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// cut begins a term whose first entry takes the place of those from index on;
// base is where they began.
func (r *raftLog) cut(index uint64, base record.Offset, sizes ...int) error {
	r.t.Helper()
	r.term++
	r.index = index
	w := &persistence.Write{Each: true, Appends: []persistence.Append{{Log: r.l, Index: index, Term: r.term, Base: base, Cut: true}}}
	for _, size := range sizes {
		r.index++
		w.Appends = append(w.Appends, persistence.Append{Log: r.l, Index: r.index, Term: r.term, Count: 1, Payload: batch(r.n, size)})
		r.n++
	}
	return try(r.s, w)
}

// anew has the log begin behind index.
func (r *raftLog) anew(index uint64, next record.Offset) error {
	r.t.Helper()
	r.term++
	r.index = index
	return try(r.s, &persistence.Write{
		Each:    true,
		Appends: []persistence.Append{{Log: r.l, Index: index, Term: r.term, Base: next, Anew: true}},
		Trims:   []persistence.Trim{{Log: r.l, To: next}},
	})
}

// Rule 8: what lost is gone with the entry that takes its place, and offsets go
// on where it began; a start knows nothing else.
func TestASuffixThatLostGivesWayToItsSuccessor(t *testing.T) {
	tier.Slow(t)
	for _, flush := range raftPolicies {
		for _, end := range []string{"closed", "killed"} {
			t.Run(flush.String()+" "+end, func(t *testing.T) {
				dir := t.TempDir()
				s := open(t, dir)
				r := openRaft(t, s, flush)
				r.lead()
				r.put(small, 20<<10, small, 30<<10, small)
				r.lead()
				r.put(small)
				if err := r.cut(4, 2, 20<<10, small); err != nil {
					t.Fatal(err)
				}
				want := []string{"1/1@0 none", "2/1@0 batch", "3/1@1 batch", "4/3@2 none", "5/3@2 batch", "6/3@3 batch"}
				check := func() {
					t.Helper()
					if got := listing(t, r.l); !slices.Equal(got, want) || r.l.Next() != 4 {
						t.Errorf("to %d: %v, want %v", r.l.Next(), got, want)
					}
					got, err := r.l.ReadBatches(0, 4, 1<<20, nil)
					if err != nil || len(got) != 2*small+2*20<<10 {
						t.Errorf("read %d bytes, %v", len(got), err)
					}
				}
				check()
				if end == "killed" {
					dir = copyOf(t, dir)
				}
				closeStore(t, s)
				s = open(t, dir)
				defer func() { closeStore(t, s) }()
				r = openRaft(t, s, flush)
				check()
				if r.index != 6 || r.term != 3 {
					t.Errorf("the last entry is %d of term %d", r.index, r.term)
				}
				if r.put(small); r.l.Next() != 5 {
					t.Errorf("goes on at %d", r.l.Next()-1)
				}
			})
		}
	}
}

// A leader may have an entry of a lower term where another, which was never
// elected by enough, has put one of its own. Terms fall then in the order in
// which entries were written.
func TestAnEntryOfALowerTermMayTakeThePlaceOfALaterOne(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	r := openRaft(t, s, persistence.Interval(time.Hour))
	r.lead()
	r.put(small)
	r.term = 4
	r.lead() // entry 3 of term 5
	r.put(small)
	r.term = 2
	if err := r.cut(3, 1, small); err != nil { // entries 3 and 4 of term 3
		t.Fatal(err)
	}
	r.term = 5
	r.lead()
	crashed := copyOf(t, dir)
	closeStore(t, s)
	s = open(t, crashed)
	defer closeStore(t, s)
	want := []string{"1/1@0 none", "2/1@0 batch", "3/3@1 none", "4/3@1 batch", "5/6@2 none"}
	if got := listing(t, openRaft(t, s, persistence.Interval(time.Hour)).l); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A change of state that stands alone in its frame has no term. It must not pass
// for one that falls.
func TestStateThatIsSetBetweenEntriesDoesNotEndTheReplay(t *testing.T) {
	tier.Medium(t)
	dir := t.TempDir()
	s := open(t, dir)
	r := openRaft(t, s, persistence.Interval(time.Hour))
	r.lead()
	r.put(small)
	submit(t, s, &persistence.Write{Sets: []persistence.KV{{Key: r.l.StateKey(persistence.KeySnapshot), Value: []byte{1}}}})
	r.put(small)
	want := listing(t, r.l)
	r.put(small)
	crashed := copyOf(t, dir)
	closeStore(t, s)
	s = open(t, crashed)
	defer closeStore(t, s)
	if got := listing(t, openRaft(t, s, persistence.Interval(time.Hour)).l); len(got) != 4 || !slices.Equal(got[:3], want) {
		t.Errorf("got %v, want %v and one more", got, want)
	}
}

// stopper fails everything from a step on: what was done until then is what a
// kill would have left.
type stopper struct{ left atomic.Int64 }

func (k *stopper) Before(op, _ string) error {
	if k.left.Load() == 0 {
		return nil
	}
	if k.left.Load() > 1 {
		if op != persistence.OpWitness { // it runs on a timer, and would make a test skip a step
			k.left.Add(-1)
		}
		return nil
	}
	return errors.New("killed")
}

// A log whose end is replaced, or all of it, is killed before every step of
// that. Badger takes three keys a transaction here, so that there are many.
func TestALogIsTheOldOrTheNewOneWhereverItsCutIsKilled(t *testing.T) {
	tier.Long(t)
	old := []string{"1/1@0 none", "2/1@0 batch", "3/1@1 batch", "4/1@2 batch", "5/1@3 batch", "6/2@4 none", "7/2@4 batch", "8/2@5 batch", "9/2@6 batch"}
	for _, c := range []struct {
		name string
		do   func(*raftLog) error
		new  []string
		// last that the old log keeps of itself: the end of a long suffix goes
		// before its successor comes.
		least int
	}{
		{"cut", func(r *raftLog) error { return r.cut(4, 2, 20<<10, small) }, append(old[:3:3], "4/3@2 none", "5/3@2 batch", "6/3@3 batch"), 3},
		{"cut with small ones", func(r *raftLog) error { return r.cut(4, 2, small, small) }, append(old[:3:3], "4/3@2 none", "5/3@2 batch", "6/3@3 batch"), 3},
		{"anew behind all", func(r *raftLog) error { return r.anew(20, 50) }, nil, 9},
		{"anew before the end", func(r *raftLog) error { return r.anew(6, 3) }, nil, 4},
		{"anew with fewer records", func(r *raftLog) error { return r.anew(4, 50) }, nil, 4},
	} {
		for _, flush := range raftPolicies {
			t.Run(c.name+" "+flush.String(), func(t *testing.T) {
				done, shortened := false, 0
				for step := int64(1); !done; step++ {
					dir, k := t.TempDir(), &stopper{}
					s := open(t, dir, withFaults(k), func(o *persistence.Options) { o.Fatal, o.SkipChild = func(error) {}, true })
					s.CutKeysForTest(3)
					r := openRaft(t, s, flush)
					for _, term := range [][]int{{small, 20 << 10, small, 30 << 10}, {small, 20 << 10, small}} {
						r.lead()
						storeEntries(t, s)
						for _, size := range term {
							r.put(size)
							storeEntries(t, s)
						}
					}
					k.left.Store(step)
					done = c.do(r) == nil
					if step > 60 {
						t.Fatal("it never comes to an end")
					}
					s.Close() // writes nothing more
					s = open(t, dir, func(o *persistence.Options) { o.SkipChild = true })
					r = openRaft(t, s, flush)
					mark, err := r.l.Mark()
					if err != nil {
						t.Fatal(err)
					}
					got := slices.DeleteFunc(listing(t, r.l), func(e string) bool {
						var index uint64
						fmt.Sscanf(e, "%d", &index)
						return index <= mark.Index // to be swept
					})
					isNew := r.term == 3 && len(got) <= len(c.new) && slices.Equal(got, c.new[:len(got)])
					isOld := r.term < 3 && len(got) >= c.least && len(got) <= len(old) && slices.Equal(got, old[:len(got)])
					if isOld && len(got) < len(old) {
						shortened++
					}
					if done && (!isNew || len(got) < len(c.new)) || !isNew && !isOld {
						t.Fatalf("killed before step %d (answered: %t): %v, last %d of term %d", step, done, got, r.index, r.term)
					}
					next := r.l.Next()
					if r.put(small); r.l.Next() != next+1 {
						t.Errorf("goes on to %d from %d", r.l.Next(), next)
					}
					closeStore(t, s)
					closeStore(t, open(t, dir))
				}
				// The successors of a cut lie in a segment, and are taken from there.
				if c.least < 9 && !strings.HasPrefix(c.name, "cut") && shortened == 0 {
					t.Error("the end of the suffix never went first")
				}
			})
		}
	}
}

// Whoever reads while a log is cut gets what is below the cut, always the same.
// Of what has lost he gets all, or an error that says so; and nobody takes it
// for damage.
func TestReadersDoNotTakeACutForDamage(t *testing.T) {
	tier.Slow(t)
	for _, flush := range []persistence.Policy{persistence.Always, persistence.Interval(5 * time.Millisecond)} {
		t.Run(flush.String(), func(t *testing.T) {
			dir := t.TempDir()
			s := open(t, dir)
			r := openRaft(t, s, flush)
			r.lead()
			r.put(small, 20<<10, small)
			committed, err := r.l.ReadBatches(0, 3, 1<<20, nil)
			if err != nil {
				t.Fatal(err)
			}
			var over atomic.Bool
			var wg sync.WaitGroup
			read := func(what string, fn func() error) {
				wg.Go(func() {
					for !over.Load() {
						if err := fn(); err != nil && !errors.Is(err, persistence.ErrTruncated) {
							t.Errorf("%s: %v", what, err)
							return
						}
					}
				})
			}
			read("below the cut", func() error {
				got, err := r.l.ReadBatches(0, 3, 1<<20, nil)
				if err == nil && !bytes.Equal(got, committed) {
					err = fmt.Errorf("%d bytes, other than those committed", len(got))
				}
				return err
			})
			read("to the end", func() error {
				_, err := r.l.ReadBatches(0, r.l.Next(), 1<<20, nil)
				return err
			})
			read("one by one", func() error {
				var entries []persistence.Entry
				err := r.l.Entries(2, func(e persistence.Entry) bool { entries = append(entries, e); return true })
				for _, e := range entries {
					if err == nil {
						_, err = r.l.Read(e, nil)
					}
				}
				return err
			})
			for range count(60, 600) {
				r.put(small, 20<<10, small, small)
				if err := r.cut(5, 3, small, 20<<10); err != nil {
					t.Fatal(err)
				}
			}
			over.Store(true)
			wg.Wait()
			closeStore(t, s)
			s = open(t, dir)
			defer closeStore(t, s)
			if got := listing(t, openRaft(t, s, flush).l); len(got) != 7 {
				t.Errorf("left: %v", got)
			}
			if rep, err := persistence.Check(dir, persistence.Options{Keys: suiteKeys, Log: quiet}); err == nil {
				t.Errorf("checked while open: %+v", rep)
			}
		})
	}
}

// A cut is of raft entries, once a write, and not of what compaction has
// rewritten, which is committed.
func TestCutsThatCannotBeAreRefused(t *testing.T) {
	s := open(t, t.TempDir())
	defer closeStore(t, s)
	r := openRaft(t, s, persistence.Always)
	r.lead()
	r.put(small, small, small)
	before := listing(t, r.l)
	plain := openLog(t, s, "plain", persistence.LogOptions{})
	for name, w := range map[string]*persistence.Write{
		"no raft entry":      {Appends: []persistence.Append{{Log: plain, Count: 1, Payload: batch(0, small), Cut: true}}},
		"behind the end":     {Each: true, Appends: []persistence.Append{{Log: r.l, Index: 9, Term: 2, Base: 9, Cut: true}}},
		"not the first":      {Each: true, Appends: []persistence.Append{{Log: r.l, Index: 5, Term: 2}, {Log: r.l, Index: 3, Term: 2, Base: 1, Cut: true}}},
		"anew with an entry": {Each: true, Appends: []persistence.Append{{Log: r.l, Index: 9, Term: 2, Base: 9, Anew: true, Count: 1, Payload: batch(0, small)}}},
	} {
		if err := try(s, w); err == nil || !strings.Contains(err.Error(), "append to ") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if got := listing(t, r.l); !slices.Equal(got, before) {
		t.Errorf("left: %v, want %v", got, before)
	}
}

// The batch over whose inside a log starts is whole: readers get it from the
// start on, and raft has it at its base.
func TestALogBeginsAnewInsideOfABatch(t *testing.T) {
	for _, flush := range raftPolicies {
		dir := t.TempDir()
		s := open(t, dir)
		r := openRaft(t, s, flush)
		submit(t, s, &persistence.Write{
			Each:    true,
			Appends: []persistence.Append{{Log: r.l, Index: 7, Term: 3, Base: 100, Anew: true}},
			Trims:   []persistence.Trim{{Log: r.l, To: 102}},
		})
		closeStore(t, s)
		s = open(t, dir)
		l := openLog(t, s, "r", persistence.LogOptions{Flush: flush, Raft: true})
		if l.Start() != 102 || l.Next() != 100 || l.LastEntry() != (persistence.EntryID{Index: 7, Term: 3}) {
			t.Errorf("%s: from %d to %d behind %v", flush, l.Start(), l.Next(), l.LastEntry())
		}
		submit(t, s, &persistence.Write{Each: true, Appends: []persistence.Append{{Log: l, Index: 8, Term: 3, Count: 5, Payload: batch(1, small)}}})
		if got, err := l.ReadBatches(102, 105, 1<<20, nil); err != nil || len(got) != small {
			t.Errorf("%s: read %d bytes, %v", flush, len(got), err)
		}
		if err := s.TendForTest(); err != nil {
			t.Fatal(err)
		}
		if e, ok, err := l.Find(102); err != nil || !ok || e.Base != 100 || e.Last != 104 {
			t.Errorf("%s: found %+v, %t, %v", flush, e, ok, err)
		}
		closeStore(t, s)
	}
}

// storeEntries brings the entries that wait in memory into Badger. After each append, that gives each a key
// of its own, where several would become one run.
func storeEntries(t *testing.T, s *persistence.Store) {
	t.Helper()
	if _, _, err := s.Get([]byte{0x20}); err != nil {
		t.Fatal(err)
	}
}
