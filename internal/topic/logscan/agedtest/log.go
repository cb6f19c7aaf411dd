// Package agedtest has a log with all that compaction, retention, repair and restore leave behind.
package agedtest

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Committed names the records that a read_committed consumer gets, in order. The log has also
// held "deleted", "superseded" and "aborted".
var Committed = []string{"first", "thinned", "committed", "last"}

const (
	producer = 5
	// emptyRun is how many batches without records fill more than a read of 1 MiB.
	emptyRun = 1<<20/record.HeaderSize + 1
)

// Log begins and ends in a gap. The timestamp of each batch is its base offset.
type Log struct {
	Batches    []record.Batch
	Start, End record.Offset
	Last       record.Offset // of the last record
	aborted    record.Offset // of the aborted record, which its marker follows
}

// Named makes a record whose key and value are its name.
func Named(name string) (key, value []byte) { return []byte(name), []byte(name) }

// New builds the log with the records that encode makes of their names.
func New(t testing.TB, encode func(name string) (key, value []byte)) *Log {
	l := &Log{Start: 20}
	data := func(transactional bool, names ...string) record.Batch {
		b := record.Builder{At: int64(l.End), Transactional: transactional, Producer: producer}
		for _, name := range names {
			b.Add(encode(name))
		}
		return b.Batch()
	}
	marker := func(id int64, commit bool) record.Batch {
		return partitionlog.AppendMarker(nil, id, 0, partitionlog.Marker{Commit: commit}, int64(l.End))
	}
	compacted := func(b record.Batch, keep ...bool) record.Batch {
		out, err := b.Retain(nil, b[record.HeaderSize:], keep, record.NoHorizon)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	l.add(data(false, "deleted"))
	l.add(record.Blank(0, 50, -1))
	l.add(compacted(marker(producer, true)))
	l.add(data(false, "first"))
	l.add(compacted(data(false, "superseded", "thinned", "superseded"), false, true))
	l.End += 100
	l.aborted = l.End
	l.add(data(true, "aborted"))
	l.add(marker(producer, false))
	l.add(data(true, "committed"))
	l.add(marker(producer, true))
	for range emptyRun {
		l.add(compacted(marker(producer, false)))
	}
	l.add(marker(-1, true)) // how a broker shows the end of a gap
	l.Last = l.End
	l.add(data(false, "last"))
	l.add(compacted(data(false, "superseded")))
	l.add(compacted(marker(producer, true)))
	l.add(record.Blank(0, 1<<30, -1))
	return l
}

func (l *Log) add(b record.Batch) {
	record.SetBaseOffset(b, l.End)
	l.Batches = append(l.Batches, b)
	l.End = b.LastOffset() + 1
}

// Fill copies the log into an empty partition.
func (l *Log) Fill(t testing.TB, ref partition.Ref) {
	t.Helper()
	config := ref.Config()
	defer ref.Configure(config)
	config.Mirror = partition.MirrorCopying
	ref.Configure(config)
	mirror := partition.MirrorRef{Ref: ref, Epoch: ref.LeaderEpoch()}
	var next record.Offset
	for batches := range slices.Chunk(l.Batches, 1000) {
		end := batches[len(batches)-1].LastOffset() + 1
		if err := mirror.Copy(t.Context(), next, batches, end); err != nil {
			t.Fatal(err)
		}
		next = end
	}
	if err := mirror.FollowStart(t.Context(), l.Start); err != nil {
		t.Fatal(err)
	}
}
