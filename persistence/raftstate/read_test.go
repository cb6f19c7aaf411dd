package raftstate_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

type batchCounter struct {
	*persistence.Log
	read int
}

func (c *batchCounter) ReadEntries(from, to record.Offset, limit int) ([]persistence.Entry, []byte, error) {
	entries, data, err := c.Log.ReadEntries(from, to, limit)
	c.read += len(entries)
	return entries, data, err
}

func TestBatchesBetweenEntriesWithoutRecordsAreReadOnce(t *testing.T) {
	const batches = 400
	p := newPair(t, t.TempDir())
	var entries []*raftpb.Entry
	for range batches / 2 {
		entries = append(entries, p.entry(1, 0, 0), p.entry(1, 3, 10), p.entry(1, 1, 10))
	}
	p.append(entries...)
	log := &batchCounter{Log: p.store.RaftLogs()[0]}
	got, err := openState(t, log, 1).Entries(1, p.index+1, 1<<20)
	if err != nil || len(got) != len(entries) || log.read > batches {
		t.Errorf("got %d entries by reading %d batches (%v), want %d by reading at most %d", len(got), log.read, err, len(entries), batches)
	}
}
