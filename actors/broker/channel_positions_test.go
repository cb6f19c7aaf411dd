package broker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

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

func TestPartitionsShareARecentAnswerOfTheCoordinators(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked int64
		p := &channelPositions{}
		p.refresher = newConfigSync(p.refreshBy(func(context.Context) (positionsByTopic, error) {
			asked++
			return positionsByTopic{"users": {{Offsets: map[int32]int64{0: asked}}}}, nil
		}))
		for i, step := range []struct {
			after, maxAge time.Duration
			want          record.Offset
		}{
			{0, time.Second, 1},
			{time.Second / 2, time.Second, 1},
			{time.Second / 2, time.Second, 2},
			{0, 0, 3},
		} {
			time.Sleep(step.after)
			if got, err := p.readTo(t.Context(), partition.ID{Topic: "users"}, step.maxAge); got != step.want || err != nil {
				t.Errorf("step %d has answer %d (%v), want %d", i, got, err, step.want)
			}
		}
	})
}
