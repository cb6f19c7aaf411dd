package raftstate_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// searched counts how often a batch is looked for.
type searched struct {
	*persistence.Log
	finds int
}

func (s *searched) Find(from record.Offset) (persistence.Entry, bool, error) {
	s.finds++
	return s.Log.Find(from)
}

func TestMembersThatCatchUpDoNotHaveTheLogSearchedForEachMessage(t *testing.T) {
	p := newPair(t, t.TempDir())
	entries := []*raftpb.Entry{p.entry(1, 0, 0)}
	for range 1000 {
		entries = append(entries, p.entry(1, 3, 10))
	}
	p.append(entries...)
	log := &searched{Log: p.store.RaftLogs()[0]}
	state := openState(t, log, 1)
	next := []uint64{100, 100, 600}
	for round := range 5 {
		for member, from := range next {
			log.finds = 0
			got, err := state.Entries(from, p.index+1, 4<<10)
			if err != nil || got[0].GetIndex() != from {
				t.Fatalf("entries from %d: %v, %v", from, got, err)
			}
			if round > 0 && log.finds > 2 {
				t.Errorf("message %d to member %d looked for %d batches, want its first and the one behind its last", round, member, log.finds)
			}
			next[member] += uint64(len(got))
		}
	}
}

// A leader that searched its log for each blank was stuck for seconds, and lost its partition.
func TestACompactedLogIsNotSearchedForEachEntry(t *testing.T) {
	p := newPair(t, t.TempDir())
	entries := []*raftpb.Entry{p.entry(1, 0, 0)}
	var gone []uint64
	for i := range 400 {
		entries = append(entries, p.entry(1, 3, 10))
		if i < 100 || i%4 < 2 {
			gone = append(gone, p.index)
		}
	}
	leader := openReplica(t, p.store, "leader")
	if err := leader.take(entries); err != nil {
		t.Fatal(err)
	}
	leader.compact(p.offset-3, gone...)
	log := &searched{Log: leader.log}
	state := openState(t, log, 1)
	for _, from := range []uint64{1, 50} {
		log.finds = 0
		got, err := state.Entries(from, p.index+1, 1<<20)
		if err != nil || uint64(len(got)) != p.index+1-from || log.finds > 30 {
			t.Fatalf("from %d: %d entries with %d lookups, %v; want all with two binary searches", from, len(got), log.finds, err)
		}
		for i, e := range got {
			index := from + uint64(i)
			if alone := leader.entries(index, index+1)[0]; !proto.Equal(e, alone) {
				t.Fatalf("entry %d is %v in a run, and %v alone", index, e, alone)
			}
		}
	}
}
