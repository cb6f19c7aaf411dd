package txn

import (
	"maps"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/partitiontest"
	"github.com/sluicehq/sluice/actors/internal/producers"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/topic/logscan/agedtest"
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
	if err := c.load(encodeKey("id"), stored{value: v.encode()}, 1); err != nil {
		t.Fatal(err)
	}
	c.Loaded(2 * decided)
	if m, _ := c.Take()[0].(Marker); m.timestamp != decided {
		t.Errorf("the marker is %+v, want the timestamp %d", m, decided)
	}
}

func TestACommitNamesTheAbortsOfAnEarlierRelease(t *testing.T) {
	a, b := Partition{Topic: "a"}, Partition{Topic: "b"}
	var s stored
	for _, v := range []value{
		{epoch: 0, state: PrepareAbort, started: 10, updated: 20, partitions: []Partition{b}},
		{epoch: 1, state: PrepareAbort, started: 30, updated: 40, partitions: []Partition{a}},
		{epoch: 1, state: PrepareCommit, started: 50, updated: 60, partitions: []Partition{a, b}},
	} {
		s.value = v.encode()
		s.aborts.note(s.value)
	}
	c := NewCoordinator(DefaultConfig)
	if err := c.load(encodeKey("id"), s, 0); err != nil {
		t.Fatal(err)
	}
	c.Loaded(100)
	h, want := &c.txns["id"].history, map[Partition]producers.Abort{a: producers.AbortAfter(35)}
	if got := decodeHistory(h.encode()).aborts; !maps.Equal(got, want) {
		t.Errorf("the stored aborts are %v, want %v", got, want)
	}
	for _, output := range c.Take() {
		m, _ := output.(Marker)
		if m.hint.LastAbort != want[m.Partition] {
			t.Errorf("the marker is %+v, want the abort %d", m, want[m.Partition])
		}
		c.noteAbort(m, 9)
	}
	if want[a] = 9; !maps.Equal(h.aborts, want) {
		t.Errorf("after the markers the aborts are %v, want %v", h.aborts, want)
	}
}
