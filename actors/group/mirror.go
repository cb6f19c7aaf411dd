package group

import (
	"encoding/json"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/kafka/sharestate"
)

// A link commits an offset only when that changes, so its age here says nothing of the group at the source.

// mirrorPolicies caches those of topics, by name, during one look at a group.
type mirrorPolicies map[string]linkapi.MirrorPolicy

// of is zero for a topic that no link has made.
func (known mirrorPolicies) of(w World, topic string) linkapi.MirrorPolicy {
	policy, cached := known[topic]
	image, ok := w.(imageWorld)
	if cached || !ok {
		return policy
	}
	if t, exists := image.Image.Topic(topic); exists {
		object, _ := image.Object(linkapi.MirrorKind, t.ID.String())
		_ = json.Unmarshal(object.Value, &policy) // there may be no object
	}
	known[topic] = policy
	return policy
}

// copiedExpiry postpones an expiry that is due at a time. A copied offset stays while its topic is a
// mirror, also if the source is down, and its retention begins again at the cut-over.
func (g *Group) copiedExpiry(at int64, policy linkapi.MirrorPolicy) (_ int64, may bool) {
	hadMembers := g.consumer != nil || g.streams != nil || g.classic != nil && g.classic.protocolType != ""
	switch {
	case policy.State == linkapi.Mirroring:
		return at, hadMembers
	case policy.CutOverAt > 0:
		return max(at, g.s.since(policy.CutOverAt)+g.s.config.OffsetsRetention.Milliseconds()), true
	}
	return at, true
}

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
		return kerr.InvalidRequest.Code, new(err.Error())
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
