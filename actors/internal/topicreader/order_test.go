package topicreader

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/internal/topic/scaling"
)

func TestNewPartitionsWaitForTheSealsOfAllEarlierGrowths(t *testing.T) {
	h := scaling.History{Ordered: true, Partitions: 8, Growths: []scaling.Growth{
		{To: 2, Seals: []int64{5}}, {To: 4, Seals: []int64{9, 0}}, {To: 8, Seals: []int64{9, 0, -1, 0}},
	}}
	for at, want := range map[[4]int64]int32{{4, 7}: 1, {5}: 2, {9, -1}: 4, {1 << 30, 9, 9, 9}: 4} {
		if got, until := h.Readable(func(p int32) int64 { return at[p] }); got != want {
			t.Errorf("at %v, %d partitions are read until %s, want %d", at, got, until, want)
		}
	}
	h.Ordered = false
	if got, _ := h.Readable(nil); got != 8 {
		t.Errorf("without scale=ordered, %d partitions are read, want all", got)
	}
}

func TestAPositionIsDroppedOnlyIfItsPartitionWasReplaced(t *testing.T) {
	key := source{topicPartition{partition: 1}, kadm.TopicID{}}.offsetKey()
	values := map[string][]byte{key: []byte("7")} // of an earlier release
	for n, step := range []struct {
		addedMs int64
		want    int64
	}{{100, 7}, {0, 7}, {100, 7}, {200, 0}} {
		h := scaling.History{Partitions: 2, Growths: []scaling.Growth{{To: 2, AtMs: step.addedMs, Seals: []int64{0}}}}
		changes, restart := noteAdded(values, kadm.TopicID{}, h, 2)
		if maps.Copy(values, changes); offsetIn(values, key) != step.want || restart != (step.want == 0) {
			t.Errorf("step %d: the position is %s (restart %v), want %d", n, values[key], restart, step.want)
		}
	}
}
