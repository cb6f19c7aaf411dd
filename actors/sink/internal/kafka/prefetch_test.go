package kafka

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/sink/api"
)

// distantTopics has partitions that take a second to answer with their index as the position.
type distantTopics struct{ producer.Topics }

func (distantTopics) Target(id partition.ID) (producer.Target, error) {
	return distantTarget{position: int64(id.Index)}, nil
}

type distantTarget struct {
	producer.Target
	position int64
}

func (d distantTarget) Fed(context.Context, int64) (int64, error) {
	time.Sleep(time.Second)
	return d.position, nil
}

func TestAHostAsksManyPartitionsInOneRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &kafkaHere{
			cluster: distantTopics{}, feeder: 1, guard: &rewindGuard{atStart: map[string]int64{"t": 48}},
			env: api.Env{State: api.State{}, Keep: func(context.Context, api.State) error { return nil }},
		}
		topic, began := &fedTopic{name: "t", topic: producer.Topic{Partitions: 48}, begun: -1}, time.Now()
		if err := k.follow(t.Context(), topic); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("48 partitions took %v, want 3s", took)
		}
		for i, f := range topic.feeds {
			if f.last != int64(i) {
				t.Errorf("partition %d is at position %d, want %[1]d", i, f.last)
			}
		}
	})
}
