package partition_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestBatchesOfSinksGetTheTopicsCompression(t *testing.T) {
	config := parseConfig(t, map[string]string{"compression.type": "gzip", "compression.gzip.level": "9", "message.timestamp.type": "LogAppendTime"})
	r := newNode(t, t.TempDir()).start(partition.ID{Topic: "orders"})
	r.Configure(config)
	done := make(chan partition.Appended, 1)
	r.Append(partition.Append{
		Batch: batch(strings.Repeat("again ", 1000)), Origin: partition.Sink, LeaderEpoch: -1, MarkerCoordinatorEpoch: -1,
		Done: func(a partition.Appended) { done <- a },
	})
	if a := <-done; a.Err != nil {
		t.Fatal(a.Err)
	}
	stored, err := r.Read(0, 1, 1<<20, nil)
	if b := record.Batch(stored); err != nil || b.Validate() != nil || b.Codec() != record.Gzip || !b.LogAppendTime() || len(b) > 200 {
		t.Errorf("stored %d bytes, want a small gzip batch with the append time: %v", len(b), err)
	}
}
