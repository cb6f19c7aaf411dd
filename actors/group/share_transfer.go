package group

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/sharestate"
)

// A link moves the state batches of a share group along with its start offsets: see sharestate.Tag.

// addBatches adds the state batches to described offsets.
func (c *share) addBatches(topics []kmsg.DescribeShareGroupOffsetsResponseGroupTopic) {
	for _, t := range topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			state := sharestate.State{Start: p.StartOffset}
			if stored := c.states[sharePartition{t.TopicID, p.Partition}]; stored != nil {
				for _, b := range stored.Batches {
					state.Batches = append(state.Batches, sharestate.Batch{First: b.First, Last: b.Last, State: b.State, Deliveries: b.Count})
				}
			}
			state.AddTo(&p.UnknownTags)
		}
	}
}

// alter replaces the state of a partition, and returns an error code and message.
func (c *share) alter(topic TopicID, p kmsg.AlterShareGroupOffsetsRequestTopicPartition) (int16, *string) {
	state, err := requestedState(p)
	if err != nil {
		return kerr.InvalidRequest.Code, ptr(err.Error())
	}
	stored := &shareState{Start: state.Start, Done: int32(min(state.Complete(), math.MaxInt32))}
	for _, b := range state.Batches {
		stored.Batches = append(stored.Batches, shareBatch{b.First, b.Last, b.State, b.Deliveries})
	}
	c.move(sharePartition{topic, p.Partition}, stored)
	return 0, nil
}

func requestedState(p kmsg.AlterShareGroupOffsetsRequestTopicPartition) (sharestate.State, error) {
	encoded, _ := sharestate.Tagged(&p.UnknownTags)
	return sharestate.Decode(p.StartOffset, encoded)
}
