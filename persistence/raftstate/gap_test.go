package raftstate_test

import (
	"errors"
	"fmt"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/raftstate"
	"github.com/sluicehq/sluice/persistence/record"
)

// replicaLog is the log of one member, beside those of others in one store.
type replicaLog struct {
	t     *testing.T
	store *persistence.Store
	log   *persistence.Log
	state *raftstate.State
}

func openReplica(t *testing.T, s *persistence.Store, name string) *replicaLog {
	t.Helper()
	l := mustOpenLog(t, s, name, persistence.LogOptions{Raft: true})
	state := openState(t, l, 1, 2, 3)
	return &replicaLog{t, s, l, state}
}

// take appends entries as a follower does, which gets them by the wire.
func (r *replicaLog) take(entries []*raftpb.Entry) error {
	own := make([]*raftpb.Entry, len(entries))
	for i, e := range entries {
		own[i] = proto.CloneOf(e)
	}
	w, done := &persistence.Write{}, make(chan error, 1)
	if err := r.state.Append(w, own, counted); err != nil {
		return err
	}
	w.Done = func(err error) { done <- err }
	r.store.Submit(w)
	err := <-done
	r.state.Stored(w, own)
	last, _ := r.state.LastIndex()
	r.state.Applied(last)
	return err
}

func (r *replicaLog) entries(lo, hi uint64) []*raftpb.Entry {
	r.t.Helper()
	list, err := r.state.Entries(lo, hi, 1<<30)
	if err != nil {
		r.t.Fatalf("entries %d to %d of %s: %v", lo, hi-1, r.log.Name(), err)
	}
	return list
}

func (r *replicaLog) sparse(lo, hi uint64) []*raftpb.Entry {
	r.t.Helper()
	list, err := r.state.SparseEntries(lo, hi, 1<<30)
	if err != nil {
		r.t.Fatalf("sparse entries %d to %d of %s: %v", lo, hi-1, r.log.Name(), err)
	}
	return list
}

// compact leaves out the entries with these indexes, all of them below to.
func (r *replicaLog) compact(to record.Offset, gone ...uint64) {
	r.t.Helper()
	w, err := r.log.Rewrite(to)
	if err != nil {
		r.t.Fatal(err)
	}
	err = r.log.Entries(0, func(e persistence.Entry) bool {
		if e.Last >= to {
			return false
		}
		for _, index := range gone {
			if e.Index == index {
				w.Drop(e)
				return true
			}
		}
		b, err := r.log.Read(e, nil)
		if err == nil {
			err = w.Keep(e, b)
		}
		if err != nil {
			r.t.Fatal(err)
		}
		return true
	})
	if err := errors.Join(err, w.Finish()); err != nil {
		r.t.Fatal(err)
	}
}

// places says where every batch with records lies, and every entry without.
func (r *replicaLog) places() map[uint64]string {
	r.t.Helper()
	at := map[uint64]string{}
	err := errors.Join(
		r.log.Recordless(func(e persistence.Entry) error {
			at[e.Index] = fmt.Sprintf("at %d", e.Base)
			return nil
		}),
		r.log.Entries(0, func(e persistence.Entry) bool {
			b, err := r.log.Read(e, nil)
			if err != nil {
				r.t.Fatal(err)
			}
			if b := record.Batch(b); b.Count() > 0 {
				at[e.Index] = fmt.Sprintf("%d to %d: %x", b.BaseOffset(), b.LastOffset(), b)
			}
			if last := record.Batch(b).LastOffset(); last != e.Last {
				r.t.Errorf("%s: entry %d ends at %d, and its batch at %d", r.log.Name(), e.Index, e.Last, last)
			}
			return true
		}))
	if err != nil {
		r.t.Fatal(err)
	}
	return at
}

// A member that one leader has filled up to any entry, and that another goes on
// with, has every batch where the others have it, whatever each has compacted.
func TestWhoFillsAReplicaDoesNotMatter(t *testing.T) {
	tier.Medium(t)
	t.Run("dense", func(t *testing.T) { fillFromTwoLeaders(t, (*replicaLog).entries) })
	t.Run("sparse", func(t *testing.T) { fillFromTwoLeaders(t, (*replicaLog).sparse) })
}

func fillFromTwoLeaders(t *testing.T, read func(r *replicaLog, lo, hi uint64) []*raftpb.Entry) {
	p := newPair(t, t.TempDir())
	all := []*raftpb.Entry{
		p.entry(1, 0, 0), p.entry(1, 3, 10), p.entry(1, 5, 10), p.entry(1, 1, 10), p.entry(1, 4, 10), // 1 to 5
		p.entry(2, 0, 0), p.entry(2, 2, 10), p.entry(2, 6, 10), p.entry(2, 3, 10), // to 9
		p.entry(4, 0, 0), p.entry(4, 7, 10), p.entry(4, 2, 10), p.entry(4, 1, 10), // to 13
	}
	last := uint64(len(all))
	want := map[uint64]string{}
	var leaders []*replicaLog
	for name, gone := range map[string][]uint64{"whole": nil, "early": {2, 3, 4, 5}, "late": {4, 5, 7, 8, 11}, "most": {2, 3, 4, 5, 7, 8, 9, 11}} {
		r := openReplica(t, p.store, name)
		if err := r.take(all); err != nil {
			t.Fatal(err)
		}
		if gone == nil {
			want = r.places()
		} else {
			r.compact(record.Batch(all[last-2].GetData()).LastOffset()+1, gone...)
		}
		leaders = append(leaders, r)
		if name == "most" {
			copied := openReplica(t, p.store, "a sparse copy")
			if err := copied.take(r.sparse(1, last+1)); err != nil {
				t.Fatal(err)
			}
			leaders = append(leaders, copied)
		}
	}
	for n, first := range leaders {
		for m, second := range leaders {
			for upTo := uint64(1); upTo < last && n != m; upTo++ {
				who := fmt.Sprintf("%s up to %d, then %s", first.log.Name(), upTo, second.log.Name())
				r := openReplica(t, p.store, who)
				if err := errors.Join(r.take(read(first, 1, upTo+1)), r.take(read(second, upTo+1, last+1))); err != nil {
					t.Fatalf("%s: %v", who, err)
				}
				for index, at := range r.places() {
					if at != want[index] {
						t.Errorf("%s: entry %d lies %s; want %s", who, index, at, want[index])
					}
				}
				if r.log.Next() != p.offset {
					t.Errorf("%s: the log ends at %d, want %d", who, r.log.Next(), p.offset)
				}
				if last := r.entries(last, last+1)[0]; !proto.Equal(last, all[len(all)-1]) {
					t.Errorf("%s: the last entry is another", who)
				}
			}
		}
	}
}

// A log that begins in what compaction has left out goes to others as it came: a
// member that has it from a snapshot can fill the next one.
func TestWhoWasFilledFromASnapshotCanFillOthers(t *testing.T) {
	p := newPair(t, t.TempDir())
	all := []*raftpb.Entry{p.entry(1, 0, 0), p.entry(1, 3, 10), p.entry(1, 5, 10), p.entry(1, 2, 10), p.entry(2, 0, 0), p.entry(2, 3, 10), p.entry(2, 1, 10)}
	last := uint64(len(all))
	lead := openReplica(t, p.store, "leader")
	if err := lead.take(all); err != nil {
		t.Fatal(err)
	}
	lead.compact(13, 2, 3, 4)
	w := &persistence.Write{}
	if err := lead.state.Compact(w, 6); err != nil {
		t.Fatal(err)
	}
	p.do(w)
	for _, name := range []string{"second", "third"} {
		next := openReplica(t, p.store, name)
		first, _ := lead.state.FirstIndex()
		mark := persistence.Mark{EntryID: persistence.EntryID{Index: first - 1, Term: 1}}
		start, end := lead.state.Begin()
		mark.Next = end
		w := &persistence.Write{}
		next.state.Install(w, mark, start)
		p.do(w)
		next.state.Stored(w, nil)
		if err := next.take(lead.entries(first, last+1)); err != nil {
			t.Fatal(err)
		}
		if next.log.Next() != p.offset || next.log.Start() != 6 {
			t.Errorf("the %s member has %d to %d, want 6 to %d", name, next.log.Start(), next.log.Next(), p.offset)
		}
		lead = next
	}
}

func TestAGapOfMoreOffsetsThanABatchHoldsIsCopied(t *testing.T) {
	p := newPair(t, t.TempDir())
	all := []*raftpb.Entry{p.entry(1, 0, 0)}
	var gone []uint64
	for range 50 {
		e := p.entry(1, 1, 10)
		e.Data = record.Blank(p.offset-1, p.offset+1<<27, 0)
		p.offset += 1 << 27
		all, gone = append(all, e), append(gone, e.GetIndex())
	}
	all = append(all, p.entry(2, 0, 0), p.entry(2, 1, 10), p.entry(2, 1, 10))
	lead, follower := openReplica(t, p.store, "leader"), openReplica(t, p.store, "follower")
	if err := lead.take(all); err != nil {
		t.Fatal(err)
	}
	lead.compact(p.offset-1, gone...)
	sent := lead.sparse(1, uint64(len(all))+1)
	if err := follower.take(sent); err != nil || len(sent) > 10 || follower.log.Next() != p.offset {
		t.Errorf("%d entries end at offset %d, %v; want at most 10 that end at %d", len(sent), follower.log.Next(), err, p.offset)
	}
}

// A batch that would lie elsewhere than its leader has it is refused: in front of
// the end of the log, and behind it where nothing was dropped.
func TestABatchThatWouldLieElsewhereIsRefused(t *testing.T) {
	for _, shift := range []record.Offset{-1, 1} {
		p := newPair(t, t.TempDir())
		r := openReplica(t, p.store, "follower")
		if err := r.take([]*raftpb.Entry{p.entry(1, 0, 0), p.entry(1, 3, 10)}); err != nil {
			t.Fatal(err)
		}
		p.offset += shift
		if err := r.take([]*raftpb.Entry{p.entry(1, 1, 10)}); !errors.Is(err, raftstate.ErrMisplaced) {
			t.Errorf("a batch at %d, and the log ends at 3: %v", 3+shift, err)
		}
	}
}
