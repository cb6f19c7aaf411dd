package topic_test

import (
	"testing"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/topic/topicstats"
)

func TestNoTrafficIsLostWhilePartitionsAreAdded(t *testing.T) {
	const writers, partitions = 4, 1000
	topic := new(topicstats.Topic)
	task.Parallel(make([]int, writers), func(int, int) {
		for p := range int32(partitions) {
			topic.AddBytesIn(p, 1)
			topic.AddBytesOut(p, 2)
		}
	})
	for p := range int32(partitions) {
		if got, want := topic.Traffic(p), (topicstats.Traffic{In: writers, Out: 2 * writers}); got != want {
			t.Fatalf("partition %d has %+v, want %+v", p, got, want)
		}
	}
	if got := topic.Counts()[topicstats.BytesIn]; got != writers*partitions {
		t.Errorf("the topic has %d bytes in, want %d", got, writers*partitions)
	}
}
