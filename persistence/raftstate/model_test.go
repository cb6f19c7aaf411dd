package raftstate_test

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/raftstate"
	"github.com/sluicehq/sluice/persistence/record"
)

// naive is a raft log that is a slice, and keeps every state it was ever in.
type naive struct {
	first   uint64 // index of the first entry, if there is one
	mark    uint64 // term of the entry before
	entries []*raftpb.Entry
	next    record.Offset
}

func (n *naive) last() uint64 { return n.first + uint64(len(n.entries)) - 1 }

func (n *naive) term(index uint64) uint64 {
	if index == n.first-1 {
		return n.mark
	}
	if index < n.first || index > n.last() {
		return 0
	}
	return n.entries[index-n.first].GetTerm()
}

// base is where the entry with index begins.
func (n *naive) base(index uint64) record.Offset {
	for _, e := range n.entries[index-n.first:] {
		if len(e.GetData()) > 0 {
			return record.Batch(e.GetData()).BaseOffset()
		}
	}
	return n.next
}

// put appends e, in place of what is at its index and behind.
func (n *naive) put(e *raftpb.Entry) {
	if e.GetIndex() <= n.last() {
		n.next = n.base(e.GetIndex())
	}
	n.entries = append(n.entries[:e.GetIndex()-n.first:e.GetIndex()-n.first], e)
	if len(e.GetData()) > 0 {
		n.next = record.Batch(e.GetData()).LastOffset() + 1
	}
}

// make builds the entry with index, which begins at base.
func makeEntry(index, term uint64, base record.Offset, records, size int) *raftpb.Entry {
	kind := raftpb.EntryNormal
	e := &raftpb.Entry{Index: &index, Term: &term, Type: &kind}
	if records > 0 {
		var b record.Builder
		for i := range records {
			b.Add(nil, fmt.Appendf(nil, "%d/%d %0*d", index, term, size, i))
		}
		e.Data = b.Batch()
		record.SetBaseOffset(e.Data, base)
	}
	return e
}

// group is a State over a store, driven as its owner would, and what it should
// be.
type group struct {
	t      rapid.TB
	dir    string
	flush  persistence.Policy
	faults killer
	store  *persistence.Store
	log    *persistence.Log
	state  *raftstate.State
	naive  naive
	term   uint64
	commit uint64
	flight []*onWay
	seen   []naive // as it was after each entry since the last moment of rest
}

// killer fails every step of the store behind some: what was done until then is
// what a kill would have left.
type killer struct{ left atomic.Int64 }

func (k *killer) kill(steps int) { k.left.Store(int64(steps)) }

func (k *killer) Before(string, string) error {
	switch left := k.left.Load(); {
	case left == 0:
		return nil
	case left > 1:
		k.left.Add(-1)
		return nil
	}
	return errors.New("killed")
}

type onWay struct {
	w       persistence.Write
	entries []*raftpb.Entry
	done    chan error
}

func (g *group) open() error {
	s, err := persistence.Open(g.dir, persistence.Options{
		Log: slog.New(slog.DiscardHandler), MinFree: 1 << 20, SegmentBytes: 100 << 10, SkipChild: true, Faults: &g.faults, Fatal: func(error) {},
	})
	if err != nil {
		return err
	}
	g.store, g.flight = s, nil
	if g.log, err = s.OpenLog("r", persistence.LogOptions{Raft: true, Flush: g.flush}); err != nil {
		return err
	}
	g.state, err = raftstate.Open(g.log, 1, []uint64{1, 2, 3})
	return err
}

// submit hands entries over without waiting for them.
func (g *group) submit(entries ...*raftpb.Entry) {
	g.t.Helper()
	o := &onWay{entries: entries, done: make(chan error, 1)}
	if err := g.state.Append(&o.w, entries, counted); err != nil {
		g.t.Fatalf("append: %v", err)
	}
	o.w.Done = func(err error) { o.done <- err }
	g.flight = append(g.flight, o)
	g.store.Submit(&o.w)
}

// land waits for the first n writes that are on their way, and says how many
// entries of them were stored.
func (g *group) land(n int) (stored int) {
	for _, o := range g.flight[:n] {
		if err := <-o.done; err == nil {
			g.state.Stored(&o.w, o.entries)
			stored += max(1, len(o.entries))
		}
	}
	g.flight = g.flight[n:]
	return stored
}

// settle finds out where a kill has left the log: at some entry behind those
// that were stored.
func (g *group) settle(stored int) {
	g.t.Helper()
	last, _ := g.state.LastIndex()
	for _, n := range g.seen[stored:] {
		term, _ := g.state.Term(last)
		if n.last() == last && n.next == g.log.Next() && n.term(last) == term {
			g.naive = n
			return // check compares all of it
		}
	}
	g.t.Fatalf("the log ends with entry %d, at %d: as it did at no time since %d entries were stored", last, g.log.Next(), stored)
}

// check compares all there is to ask with what it should be.
func (g *group) check() {
	g.t.Helper()
	n := &g.naive
	if first, _ := g.state.FirstIndex(); first != n.first {
		g.t.Fatalf("first index %d, want %d", first, n.first)
	}
	if last, _ := g.state.LastIndex(); last != n.last() {
		g.t.Fatalf("last index %d, want %d", last, n.last())
	}
	if g.log.Next() != n.next {
		g.t.Fatalf("the log ends at %d, want %d", g.log.Next(), n.next)
	}
	for i, want := range n.entries {
		index := n.first + uint64(i)
		if got, err := g.state.Term(index); err != nil || got != want.GetTerm() {
			g.t.Fatalf("term of %d: %d, %v; want %d", index, got, err, want.GetTerm())
		}
		got, err := g.state.Entries(index, index+1, 1<<30)
		if err != nil || !proto.Equal(got[0], want) {
			g.t.Fatalf("entry %d: %v; want %d records of term %d", index, err, len(want.GetData()), want.GetTerm())
		}
	}
	if len(n.entries) > 0 {
		got, err := g.state.Entries(n.first, n.last()+1, 1<<30)
		if err != nil || !slices.EqualFunc(got, n.entries, func(a, b *raftpb.Entry) bool { return proto.Equal(a, b) }) {
			g.t.Fatalf("all entries: %d, %v; want %d", len(got), err, len(n.entries))
		}
	}
	g.checkReads()
}

// checkReads reads the log as its consumers do.
func (g *group) checkReads() {
	g.t.Helper()
	var want []byte
	for _, e := range g.naive.entries {
		if b := e.GetData(); len(b) > 0 && record.Batch(b).BaseOffset() >= g.log.Start() {
			want = append(want, b...)
		}
	}
	got, err := g.log.ReadBatches(g.log.Start(), g.naive.next, 1<<30, nil)
	if err != nil || string(got) != string(want) {
		g.t.Fatalf("read %d bytes, %v; want %d", len(got), err, len(want))
	}
}

var sizes = []int{5, 5, 5, 400, 3000, 20000}

// draw makes between 1 and 6 entries from index on.
func (g *group) draw(t *rapid.T, index uint64, base record.Offset) (entries []*raftpb.Entry) {
	for range rapid.IntRange(1, 6).Draw(t, "entries") {
		records := rapid.IntRange(0, 3).Draw(t, "records")
		if len(entries) == 0 && g.naive.term(index-1) != g.term {
			records = 0 // a term begins so
		}
		e := makeEntry(index, g.term, base, records, rapid.SampledFrom(sizes).Draw(t, "size"))
		entries = append(entries, e)
		index, base = index+1, base+record.Offset(records)
	}
	return entries
}

// A log that is appended to, cut, trimmed, closed and killed in any order is
// what a slice would be.
func TestALogIsWhatASliceWouldBe(t *testing.T) {
	tier.Long(t)
	root := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		g := &group{
			t: rt, dir: filepath.Join(root, "store"), naive: naive{first: 1}, term: 1,
			flush: rapid.SampledFrom([]persistence.Policy{persistence.Always, persistence.Interval(time.Hour)}).Draw(rt, "flush"),
		}
		if err := g.open(); err != nil {
			rt.Fatal(err)
		}
		defer func() {
			g.store.Close()
			os.RemoveAll(g.dir)
		}()
		rt.Repeat(map[string]func(*rapid.T){
			"": func(*rapid.T) {
				if len(g.flight) == 0 {
					g.check()
				}
			},
			"append": func(rt *rapid.T) {
				g.propose(g.draw(rt, g.naive.last()+1, g.naive.next))
			},
			"cut": func(rt *rapid.T) {
				from := max(g.commit+1, g.naive.first)
				if from > g.naive.last() {
					rt.Skip("all is committed")
				}
				index := rapid.Uint64Range(from, g.naive.last()).Draw(rt, "index")
				g.term++
				g.propose(g.draw(rt, index, g.naive.base(index)))
			},
			"land": func(rt *rapid.T) {
				g.land(rapid.IntRange(0, len(g.flight)).Draw(rt, "writes"))
			},
			"apply": func(rt *rapid.T) {
				g.land(len(g.flight))
				g.commit = rapid.Uint64Range(max(g.commit, g.naive.first-1), g.naive.last()).Draw(rt, "commit")
				g.state.Applied(g.commit)
			},
			"trim":    func(rt *rapid.T) { g.trim(rt) },
			"install": func(rt *rapid.T) { g.install(rt) },
			"restart": func(rt *rapid.T) {
				if rapid.IntRange(0, 3).Draw(rt, "rarely") > 0 {
					rt.Skip("it takes long")
				}
				g.land(len(g.flight))
				if err := g.store.Close(); err != nil {
					rt.Fatal(err)
				}
				if err := g.open(); err != nil {
					rt.Fatal(err)
				}
			},
			"kill": func(rt *rapid.T) {
				if rapid.IntRange(0, 3).Draw(rt, "rarely") > 0 {
					rt.Skip("it takes long")
				}
				g.land(len(g.flight))
				g.faults.kill(rapid.IntRange(1, 15).Draw(rt, "steps"))
				g.seen = []naive{g.naive}
				commit := g.commit
				for range rapid.IntRange(1, 4).Draw(rt, "writes") {
					if rapid.IntRange(0, 4).Draw(rt, "anew") == 0 {
						g.install(rt)
						continue
					}
					index := g.naive.last() + 1
					if rapid.Bool().Draw(rt, "cut") {
						index = rapid.Uint64Range(max(g.commit+1, g.naive.first), index).Draw(rt, "index")
						g.term++
					}
					base := g.naive.next
					if index <= g.naive.last() {
						base = g.naive.base(index)
					}
					g.propose(g.draw(rt, index, base))
				}
				stored := g.land(len(g.flight))
				g.store.Close() // of a store that has failed nothing reaches the disk any more
				g.faults.kill(0)
				if err := g.open(); err != nil {
					rt.Fatal(err)
				}
				g.settle(stored)
				g.commit = max(commit, g.naive.first-1)
			},
		})
	})
}

func (g *group) propose(entries []*raftpb.Entry) {
	g.submit(entries...)
	for _, e := range entries {
		g.naive.put(e)
		g.seen = append(g.seen, g.naive)
	}
}

// install lets the log begin anew, somewhere behind what is committed. What is
// committed before that is not, as far as this member knows.
func (g *group) install(rt *rapid.T) {
	g.t.Helper()
	g.term++
	index := rapid.Uint64Range(g.commit+1, max(g.commit, g.naive.last())+5).Draw(rt, "index")
	next := g.naive.next
	if g.commit < g.naive.last() {
		next = g.naive.base(g.commit + 1)
	}
	next += record.Offset(rapid.IntRange(0, 40).Draw(rt, "offsets"))
	mark := persistence.Mark{EntryID: persistence.EntryID{Index: index, Term: g.term}, Next: next}
	o := &onWay{done: make(chan error, 1)}
	g.state.Install(&o.w, mark, next)
	o.w.Done = func(err error) { o.done <- err }
	g.flight = append(g.flight, o)
	g.store.Submit(&o.w)
	g.naive, g.commit = naive{first: index + 1, next: next, mark: g.term}, index
	g.seen = append(g.seen, g.naive)
}

// trim gives back what lies below some offset of a committed entry.
func (g *group) trim(rt *rapid.T) {
	g.land(len(g.flight))
	if g.commit < g.naive.first {
		rt.Skip("nothing is committed")
	}
	index := rapid.Uint64Range(g.naive.first, g.commit).Draw(rt, "upto")
	to := g.naive.next
	if index < g.naive.last() {
		to = g.naive.base(index + 1)
	}
	o := &onWay{done: make(chan error, 1)}
	if err := g.state.Compact(&o.w, to); err != nil {
		rt.Fatal(err)
	}
	o.w.Done = func(err error) { o.done <- err }
	g.store.Submit(&o.w)
	if err := <-o.done; err != nil {
		rt.Fatal(err)
	}
	// Entries without records at the very end of what goes may go or stay.
	first, _ := g.state.FirstIndex()
	if kept := first - g.naive.first; kept > uint64(len(g.naive.entries)) {
		rt.Fatalf("first index %d, last %d", first, g.naive.last())
	} else {
		g.naive.mark = g.naive.term(first - 1)
		g.naive.entries, g.naive.first = g.naive.entries[kept:], first
	}
	for _, e := range g.naive.entries {
		if len(e.GetData()) > 0 && record.Batch(e.GetData()).BaseOffset() < to {
			rt.Fatalf("entry %d is still there", e.GetIndex())
		}
	}
	if _, err := g.state.Term(first - 1); err != nil && first > 1 && err != raft.ErrCompacted {
		rt.Fatal(err)
	}
}
