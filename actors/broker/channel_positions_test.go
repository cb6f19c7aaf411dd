package broker

import (
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestTheSlowestChannelOfATopicHoldsItsTombstones(t *testing.T) {
	all := positionsByTopic{"users": {{Offsets: map[int32]int64{0: 7, 1: 3, 2: 9}}, {Offsets: map[int32]int64{0: 5, 1: 4}}}}
	for id, want := range map[partition.ID]record.Offset{
		{Topic: "users", Index: 0}:  5,
		{Topic: "users", Index: 1}:  3,
		{Topic: "users", Index: 2}:  0, // the second channel has stopped before the topic grew
		{Topic: "orders", Index: 0}: partition.AllRead,
	} {
		if got := all.readTo(id); got != want {
			t.Errorf("%s is read to %d, want %d", id, got, want)
		}
	}
}
