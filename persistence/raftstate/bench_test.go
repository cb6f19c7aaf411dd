package raftstate_test

import (
	"log/slog"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// A member that lacks much is sent what is no longer in memory, and the leader does
// nothing else meanwhile. One operation is one message's worth, of small batches.
func BenchmarkEntriesFromDisk(b *testing.B) {
	s, err := persistence.Open(b.TempDir(), persistence.Options{Log: slog.New(slog.DiscardHandler), MinFree: 1 << 20, Fatal: func(err error) { b.Error(err) }})
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	l := mustOpenLog(b, s, "r", persistence.LogOptions{Raft: true})
	state := openState(b, l, 1)
	const entries, message = 20_000, 256 << 10
	for index := uint64(1); index <= entries; {
		var some []*raftpb.Entry
		for range 500 {
			some = append(some, makeEntry(index, 1, record.Offset(index-1), 1, 400))
			index++
		}
		w := &persistence.Write{}
		if err := state.Append(w, some, counted); err != nil {
			b.Fatal(err)
		}
		done := make(chan error)
		w.Done = func(err error) { done <- err }
		s.Submit(w)
		if err := <-done; err != nil {
			b.Fatal(err)
		}
		state.Stored(w, some)
	}
	state = openState(b, l, 1) // with nothing in memory
	b.ReportAllocs()
	for lo := uint64(1); b.Loop(); {
		got, err := state.Entries(lo, entries/2, message)
		if err != nil {
			b.Fatal(err)
		}
		b.SetBytes(int64(len(got) * len(got[0].GetData())))
		if lo += uint64(len(got)); lo > entries/4 {
			lo = 1
		}
	}
}
