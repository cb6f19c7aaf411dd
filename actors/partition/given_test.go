package partition_test

import (
	"errors"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Whoever commits the offsets of what he reads never gets behind the marks of
// transactions, nor to records of one that was aborted: nobody may wait for that.
func TestWhatConsumersAreGivenEndsBeforeMarksAndAbortedRecords(t *testing.T) {
	n := newNode(t, t.TempDir())
	r := n.start(partition.ID{Topic: "orders"})
	want := func(what string, to int64) {
		t.Helper()
		if got, err := r.GivenTo(); err != nil || int64(got) != to {
			t.Errorf("%s: consumers are given all to %d, want %d: %v", what, got, to, err)
		}
	}
	want("an empty partition", 0)
	mustProduce(t, r, batch("a", "b", "c"))
	want("three records", 3)
	b := batch("lost")
	b[22] |= 1 << 4 // transactional
	mustProduce(t, r, by(b, 7, 0, 0))
	want("a transaction that is open", 4)
	done := make(chan partition.Appended, 1)
	r.Append(partition.Append{
		Batch:  partitionlog.AppendMarker(nil, 7, 1, partitionlog.Marker{}, time.Now().UnixMilli()),
		Origin: partition.Coordinator, LeaderEpoch: -1, MarkerCoordinatorEpoch: -1,
		Done: func(a partition.Appended) { done <- a },
	})
	if a := <-done; a.Err != nil {
		t.Fatal(a.Err)
	}
	want("it is aborted", 3)
	for range 3000 {
		r.Append(partition.Append{
			Batch:  partitionlog.AppendMarker(nil, 7, 1, partitionlog.Marker{}, time.Now().UnixMilli()),
			Origin: partition.Coordinator, LeaderEpoch: -1, MarkerCoordinatorEpoch: -1,
			Done: func(a partition.Appended) { done <- a },
		})
		<-done
	}
	want("many marks", 3)
	for end, to := range map[record.Offset]record.Offset{2: 2, 3: 3, 4: 3, 1 << 30: 3} {
		if got, err := r.GivenBefore(end); err != nil || got != to {
			t.Errorf("before %d, consumers are given all to %d, want %d: %v", end, got, to, err)
		}
	}
}

func TestARetiredPartitionTakesNothingFromProducers(t *testing.T) {
	n := newNode(t, t.TempDir())
	r := n.start(partition.ID{Topic: "orders"})
	mustProduce(t, r, batch("a"))
	c := r.Config()
	for _, c.Retired = range []bool{true, false} {
		r.Configure(c)
		if err := r.AwaitStart(t.Context()); err != nil { // it has done what it was told before
			t.Fatal(err)
		}
		if a := produce(t, r, batch("b")); errors.Is(a.Err, partition.ErrRetired) != c.Retired {
			t.Errorf("retired %v: %v", c.Retired, a.Err)
		}
	}
}
