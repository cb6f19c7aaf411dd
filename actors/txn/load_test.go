package txn

import (
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/partition/partitiontest"
	"github.com/sluicehq/sluice/e2e/tier"
	"github.com/sluicehq/sluice/internal/logscan/agedtest"
)

func TestAnAgedLogIsLoaded(t *testing.T) {
	tier.Medium(t)
	ref := partitiontest.New(t).Partition(partition.ID{Topic: Topic}, [16]byte{1})
	agedtest.New(t, agedtest.Named).Fill(t, ref)
	values, err := readLog(t.Context(), ref)
	if err != nil || values["deleted"].value != nil {
		t.Fatalf("loaded %v, %v", values, err)
	}
	for _, name := range agedtest.Committed {
		if string(values[name].value) != name {
			t.Errorf("key %s has the value %q", name, values[name].value)
		}
	}
}

// A later timestamp would hide from a partition that the marker is a repeat.
func TestAnEarlierReleasesCommitKeepsItsTime(t *testing.T) {
	const decided = 5000
	v := value{producer: 1, previous: noProducer, next: noProducer, state: PrepareCommit, updated: decided, partitions: []Partition{{Topic: "a"}}}
	c := NewCoordinator(DefaultConfig)
	if err := c.load(encodeKey("id"), v.encode(), true); err != nil {
		t.Fatal(err)
	}
	c.Loaded(2 * decided)
	if m, _ := c.Take()[0].(Marker); m.timestamp != decided {
		t.Errorf("the marker is %+v, want the timestamp %d", m, decided)
	}
}
