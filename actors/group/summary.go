package group

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/internal/kafka/laggroup"
	"github.com/sluicehq/sluice/internal/task"
)

// Summary is a group as monitoring shows it.
type Summary struct {
	ID       string
	Type     string // classic, consumer, share or streams
	Protocol string // consumer, connect, ...
	State    string
	Members  int
	Topics   []TopicOffsets // subscribed by name or committed to, in no order
}

// TopicOffsets are a group's committed offsets in one topic, in no order.
type TopicOffsets struct {
	Topic   string
	Offsets []Offset
	// OfChannel says that a topic channel has committed one of them.
	OfChannel bool
}

// Offset is a committed offset, or the start offset of a share group.
type Offset struct {
	Partition int32
	Done      int32 // records from Offset on that a share group has finished
	Offset    int64
}

// summarize asks for Summaries. The answer is nil if the coordinator has no state.
type summarize chan<- []Summary

// Summaries lists the coordinator's groups. Unlike Kafka's requests it does not confirm its
// leadership first, so it wakes no replica, and a deposed coordinator may answer.
func (r Ref) Summaries(ctx context.Context) ([]Summary, error) {
	answer := make(chan []Summary, 1)
	if !r.c.put(summarize(answer)) {
		return nil, errors.New("the group coordinator has stopped")
	}
	list, err := task.Receive(ctx, answer)
	if err == nil && list == nil {
		return nil, errors.New("the group coordinator is loading its log")
	}
	return list, err
}

func (a *Actor) summaries() []Summary {
	if a.state == nil || a.lost {
		return nil
	}
	a.catchUp() // offsets of a committed transaction count
	if a.state == nil {
		return nil
	}
	list := make([]Summary, 0, len(a.state.groups))
	for _, g := range a.state.groups {
		list = append(list, g.summary())
	}
	return list
}

func (g *Group) summary() Summary {
	s := Summary{ID: g.id, Type: g.typeName(), Protocol: g.protocolType(), State: g.stateName(), Members: g.size()}
	at := map[string]int{}
	topic := func(name string) *TopicOffsets {
		i, ok := at[name]
		if !ok {
			i = len(s.Topics)
			at[name], s.Topics = i, append(s.Topics, TopicOffsets{Topic: name})
		}
		return &s.Topics[i]
	}
	for tp, c := range g.offsets {
		t := topic(tp.topic)
		t.Offsets = append(t.Offsets, Offset{Partition: tp.partition, Offset: c.offset})
		t.OfChannel = t.OfChannel || c.metadata == laggroup.Metadata
	}
	if g.share != nil {
		for _, t := range g.share.topics() {
			topic(t.Name).Offsets = slices.DeleteFunc(g.share.offsets(t), func(o Offset) bool { return o.Offset < 0 })
		}
	}
	for _, name := range g.namedTopics() {
		topic(name)
	}
	return s
}

// namedTopics are those that members subscribe to by name, with repeats.
func (g *Group) namedTopics() (names []string) {
	switch {
	case g.consumer != nil:
		for _, m := range g.consumer.members {
			names = append(names, m.Topics...)
		}
	case g.share != nil:
		for _, m := range g.share.members {
			names = append(names, m.Topics...)
		}
	case g.streams != nil && g.size() > 0:
		names = g.streams.topology.Inputs()
	case g.size() > 0:
		names = slices.Collect(maps.Keys(g.classic.topics))
	}
	return names
}
