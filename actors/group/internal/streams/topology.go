// Package streams holds the decisions of a streams group (KIP-1071) that need no clock and no
// log: which topics and tasks a topology has, which member should run each task, and the steps
// by which a member gets there.
package streams

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The limits keep a topology, and a member with all its tasks, within one record each.
const (
	MaxSubtopologies = 1000
	MaxTasks         = 10_000
	MaxTopologyBytes = 512 << 10 // as JSON
	// maxCopartitioned bounds the entries of all copartition groups, which a request only indexes.
	maxCopartitioned = 10_000
)

// Topology is the topics of an application. It never changes, and all its lists are sorted, so
// two members with the same application have deeply equal topologies.
type Topology struct {
	Epoch         int32         `json:"epoch"`
	Subtopologies []Subtopology `json:"subtopologies,omitempty"`

	readers map[string]int32 // the one subtopology that reads each input
}

// UnmarshalJSON also indexes the inputs. It refuses a topic that is read twice, as Kafka Streams
// does: two tasks would commit the offset of one partition.
func (t *Topology) UnmarshalJSON(data []byte) error {
	type fields Topology
	if err := json.Unmarshal(data, (*fields)(t)); err != nil {
		return err
	}
	t.readers = map[string]int32{}
	for i, s := range t.Subtopologies {
		for _, name := range s.Inputs() {
			if _, twice := t.readers[name]; twice {
				return fmt.Errorf("topic %s is read twice; read it once, and branch the stream", name)
			}
			t.readers[name] = int32(i)
		}
	}
	return nil
}

// Subtopology is a part of a topology that runs as one task for each partition of its inputs.
type Subtopology struct {
	ID                 string          `json:"id"`
	Sources            []string        `json:"sources,omitempty"`
	RepartitionSources []InternalTopic `json:"repartitionSources,omitempty"`
	RepartitionSinks   []string        `json:"repartitionSinks,omitempty"`
	Changelogs         []InternalTopic `json:"changelogs,omitempty"`
	// Copartitioned are groups of inputs that need the same number of partitions.
	Copartitioned [][]string `json:"copartitioned,omitempty"`
}

// InternalTopic is a repartition or changelog topic.
type InternalTopic struct {
	Name       string            `json:"name"`
	Partitions int32             `json:"partitions,omitempty"` // 0: derived from the source topics
	Replicas   int16             `json:"replicas,omitempty"`   // 0: the default
	Configs    map[string]string `json:"configs,omitempty"`
}

// ParseTopology checks all that does not depend on the cluster's topics.
func ParseTopology(wire *kmsg.StreamsGroupHeartbeatRequestTopology) (Topology, error) {
	t := Topology{Epoch: wire.Epoch}
	if wire.Epoch < 0 {
		return t, fmt.Errorf("its epoch %d is negative", wire.Epoch)
	}
	if n := len(wire.Subtopologies); n > MaxSubtopologies {
		return t, fmt.Errorf("it has %d subtopologies, and the limit is %d; split the application", n, MaxSubtopologies)
	}
	copartitioned := 0
	for _, w := range wire.Subtopologies {
		for _, group := range w.CopartitionGroups {
			copartitioned += len(group.SourceTopics) + len(group.RepartitionSourceTopics)
		}
		if copartitioned > maxCopartitioned {
			return t, fmt.Errorf("it joins more than %d topics; split the application", maxCopartitioned)
		}
		s, err := parseSubtopology(w)
		if err != nil {
			return t, fmt.Errorf("subtopology %.100q: %w", w.SubtopologyID, err)
		}
		at, twice := t.index(s.ID)
		if twice {
			return t, fmt.Errorf("subtopology %.100q is named twice", s.ID)
		}
		t.Subtopologies = slices.Insert(t.Subtopologies, at, s)
	}
	t, err := t.asStored()
	if err == nil {
		_, err = t.repartitionCounts(func(string) int32 { return 1 })
	}
	return t, err
}

// asStored returns t as a later coordinator will read it from the log.
func (t Topology) asStored() (stored Topology, err error) {
	encoded, err := json.Marshal(t)
	if err != nil {
		return t, err
	}
	if len(encoded) > MaxTopologyBytes {
		return t, fmt.Errorf("it takes %d bytes, and the limit is %d; split the application", len(encoded), MaxTopologyBytes)
	}
	err = json.Unmarshal(encoded, &stored)
	return stored, err
}

func parseSubtopology(w kmsg.StreamsGroupHeartbeatRequestTopologySubtopology) (s Subtopology, err error) {
	s = Subtopology{
		ID:                 w.SubtopologyID,
		Sources:            sortedSet(w.SourceTopics),
		RepartitionSources: parseInternalTopics(w.RepartitionSourceTopics),
		RepartitionSinks:   sortedSet(w.RepartitionSinkTopics),
		Changelogs:         parseInternalTopics(w.StateChangelogTopics),
	}
	if len(s.Inputs()) == 0 {
		return s, errors.New("it reads no topic")
	}
	for _, topic := range s.Changelogs {
		if topic.Partitions != 0 {
			return s, fmt.Errorf("changelog topic %s asks for %d partitions; leave that at 0, it gets one for each task", topic.Name, topic.Partitions)
		}
	}
	for _, topic := range s.RepartitionSources {
		if topic.Partitions < 0 || topic.Partitions > MaxTasks {
			return s, fmt.Errorf("repartition topic %s asks for %d partitions; use 0 to %d", topic.Name, topic.Partitions, MaxTasks)
		}
	}
	s.Copartitioned, err = parseCopartitionGroups(w)
	return s, err
}

func parseCopartitionGroups(w kmsg.StreamsGroupHeartbeatRequestTopologySubtopology) (groups [][]string, err error) {
	for _, group := range w.CopartitionGroups {
		var names []string
		for _, i := range group.SourceTopics {
			if i < 0 || int(i) >= len(w.SourceTopics) {
				return nil, fmt.Errorf("a copartition group names source topic %d of %d", i, len(w.SourceTopics))
			}
			names = append(names, w.SourceTopics[i])
		}
		for _, i := range group.RepartitionSourceTopics {
			if i < 0 || int(i) >= len(w.RepartitionSourceTopics) {
				return nil, fmt.Errorf("a copartition group names repartition topic %d of %d", i, len(w.RepartitionSourceTopics))
			}
			names = append(names, w.RepartitionSourceTopics[i].Topic)
		}
		groups = append(groups, sortedSet(names))
	}
	slices.SortFunc(groups, slices.Compare)
	return slices.CompactFunc(groups, slices.Equal), nil
}

func parseInternalTopics(wire []kmsg.TopicInfo) (topics []InternalTopic) {
	for _, w := range wire {
		topic := InternalTopic{w.Topic, w.NumPartitions, w.ReplicationFactor, map[string]string{}}
		for _, c := range w.Configs {
			topic.Configs[c.Key] = c.Value
		}
		topics = append(topics, topic)
	}
	slices.SortFunc(topics, func(a, b InternalTopic) int { return cmp.Compare(a.Name, b.Name) })
	return topics
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// index finds a subtopology. Kafka Streams numbers them, so shorter ids come first.
func (t Topology) index(id string) (int, bool) {
	return slices.BinarySearchFunc(t.Subtopologies, id, func(s Subtopology, id string) int {
		return cmp.Or(cmp.Compare(len(s.ID), len(id)), cmp.Compare(s.ID, id))
	})
}

// Inputs are the source and repartition topics that s reads.
func (s Subtopology) Inputs() []string {
	names := slices.Clone(s.Sources)
	for _, topic := range s.RepartitionSources {
		names = append(names, topic.Name)
	}
	return names
}

// Inputs are those of all subtopologies.
func (t Topology) Inputs() (names []string) {
	for _, s := range t.Subtopologies {
		names = append(names, s.Inputs()...)
	}
	return names
}

// TaskOf returns the task that reads a partition, if t reads the topic.
func (t Topology) TaskOf(topic string, partition int32) (Task, bool) {
	subtopology, reads := t.readers[topic]
	return Task{subtopology, partition}, reads
}

// Describe returns t for a response. Internal topics have their derived sizes once l is ready.
func (t Topology) Describe(l Layout) *kmsg.StreamsGroupDescribeResponseGroupTopology {
	infos := func(topics []InternalTopic) (list []kmsg.TopicInfo) {
		for _, topic := range topics {
			list = append(list, topic.info(cmp.Or(l.partitions[topic.Name], topic.Partitions)))
		}
		return list
	}
	described := make([]kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology, len(t.Subtopologies))
	for i, s := range t.Subtopologies {
		described[i] = kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
			SubtopologyID: s.ID, SourceTopics: s.Sources, RepartitionSinkTopics: s.RepartitionSinks,
			StateChangelogTopics: infos(s.Changelogs), RepartitionSourceTopics: infos(s.RepartitionSources),
		}
	}
	return &kmsg.StreamsGroupDescribeResponseGroupTopology{Epoch: t.Epoch, Subtopologies: described}
}

func (t InternalTopic) info(partitions int32) kmsg.TopicInfo {
	info := kmsg.TopicInfo{Topic: t.Name, NumPartitions: partitions, ReplicationFactor: t.Replicas}
	for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
		info.Configs = append(info.Configs, kmsg.TopicInfoConfig{Key: key, Value: t.Configs[key]})
	}
	return info
}
