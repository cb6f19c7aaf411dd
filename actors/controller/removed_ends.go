package controller

import (
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/topic/scaling"
	"github.com/sluicehq/sluice/persistence/record"
)

func removedOf(topic TopicID) Resource {
	return Resource{inventory.Lineage, scaling.RemovedName(topic)}
}

func (i *Image) removedEnds(topic TopicID) (ends []record.Offset) {
	_ = json.Unmarshal([]byte(i.configs[removedOf(topic)][scaling.RemovedEnds]), &ends) // there may be none
	return ends
}

// FirstOffset is where a partition's leading gap ends; 0 without one. A recovery counts its own gap
// from there, even if the copy of the log is shorter.
func (i *Image) FirstOffset(topic TopicID, partition int32) record.Offset {
	if ends := i.removedEnds(topic); int(partition) < len(ends) {
		return ends[partition]
	}
	return 0
}

// keepRemovedEnds adds the seals of the partitions that t is about to lose to its scaling.RemovedEnds.
func (m *machine) keepRemovedEnds(t *Topic) {
	seals := slices.Clone(t.Generations[len(t.Generations)-2].Seals)
	clear(seals[:min(t.Lasting(), len(seals))])
	m.raiseRemovedEnds(t.ID, seals)
}

// putRemovedEnds merges those of another cluster. It lowers none: clients may have read that far in either.
func (m *machine) putRemovedEnds(topic string, ends []record.Offset) error {
	if len(ends) == 0 {
		return nil
	}
	t, err := topicNamed(m.now(), topic)
	if err == nil {
		m.raiseRemovedEnds(t.ID, ends)
	}
	return err
}

// raiseRemovedEnds stores no trailing zeros, so that a standby's list equals its source's.
func (m *machine) raiseRemovedEnds(topic TopicID, least []record.Offset) {
	old := m.now().removedEnds(topic)
	ends := make([]record.Offset, max(len(old), len(least)))
	copy(ends, old)
	for index, end := range least {
		ends[index] = max(ends[index], end)
	}
	for len(ends) > 0 && ends[len(ends)-1] == 0 {
		ends = ends[:len(ends)-1]
	}
	if !slices.Equal(ends, old) {
		m.stage(change{Configs: &configsSet{removedOf(topic), map[string]string{scaling.RemovedEnds: string(mustJSON(ends))}}})
	}
}

// dropUsedOffsets forgets which offsets the former partitions of a deleted topic had.
func (m *machine) dropUsedOffsets(topic TopicID) {
	for _, r := range []Resource{removedOf(topic), growthFloorOf(topic)} {
		if m.now().configs[r] != nil {
			m.stage(change{Configs: &configsSet{Resource: r}})
		}
	}
}

// dropRecordedGaps keeps those of a deleted topic from a later one of its name.
func (m *machine) dropRecordedGaps(topic string) {
	if _, exists := m.now().Object(inventory.OffsetGaps, topic); exists {
		m.putObject(Object{Kind: inventory.OffsetGaps, Name: topic})
	}
}

// A recovery loses the partitions that a topic gained after the branch, but clients may keep their
// positions in them. So each partition that the topic gains later begins with an offset gap, up to
// the topic's growth floor. A floor never falls, and is 0 in a topic that was never recovered.

const (
	growthFloorKey = "offset"
	growthFloorMax = 1 << 46 // the widest gap that a partition makes
)

func growthFloorOf(topic TopicID) Resource {
	return Resource{inventory.Lineage, "growth-floor/" + topic.Hex()}
}

// GrowthFloor is the least offset of a record in a partition that a topic gains.
func (i *Image) GrowthFloor(topic TopicID) record.Offset {
	floor, _ := strconv.ParseInt(i.configs[growthFloorOf(topic)][growthFloorKey], 10, 64) // there may be none
	return record.Offset(floor)
}

// RaisedGrowthFloor returns the item to put after a recovery whose widest gap in a topic has so many
// offsets, or none if the topic needs none.
func (i *Image) RaisedGrowthFloor(topic TopicID, gap int64) []inventory.Item {
	t, exists := i.byID[topic]
	if !exists || gap <= 0 || inventory.RoleOf(t.Name) != inventory.Records {
		return nil
	}
	began := i.GrowthFloor(topic) // a lost partition, at most
	if ends := i.removedEnds(topic); len(ends) > t.Lasting() {
		began = max(began, slices.Max(ends[t.Lasting():]))
	}
	return []inventory.Item{{Kind: inventory.GrowthFloor, Name: t.Name, Value: mustJSON(int64(began) + gap)}}
}

// putGrowthFloor ignores a topic that is gone.
func (m *machine) putGrowthFloor(topic string, floor record.Offset) {
	floor = min(floor, growthFloorMax)
	if t, exists := m.now().topics[topic]; exists && floor > m.now().GrowthFloor(t.ID) {
		m.stage(change{Configs: &configsSet{growthFloorOf(t.ID), map[string]string{growthFloorKey: string(mustJSON(floor))}}})
	}
}

// raiseGrowthFloors is for a forced recovery, which knows no rates.
func (m *machine) raiseGrowthFloors(in Input) {
	var items []inventory.Item
	for _, t := range m.now().Topics() {
		items = append(items, m.now().RaisedGrowthFloor(t.ID, lineage.WideGapMin)...)
	}
	m.putItems(PutItems{Items: items}, in)
}

// applyGrowthFloor treats the partitions with which t grows to count as removed at the floor.
func (m *machine) applyGrowthFloor(t *Topic, count int32) {
	if floor := m.now().GrowthFloor(t.ID); floor > 0 && !copiesOffsets(m.now(), t.ID) {
		ends := slices.Repeat([]record.Offset{floor}, int(count))
		clear(ends[:len(t.Partitions)])
		m.raiseRemovedEnds(t.ID, ends)
	}
}

// copiesOffsets reports whether a link or a restore fills a topic.
func copiesOffsets(i *Image, topic TopicID) bool {
	_, restoring := i.Object(TierRestoringKind, topic.Hex())
	return restoring || i.isMirror(topic)
}

func (i *Image) isMirror(topic TopicID) bool {
	var mirror linkapi.MirrorPolicy
	o, _ := i.Object(linkapi.MirrorKind, topic.String())
	return json.Unmarshal(o.Value, &mirror) == nil && mirror.State != linkapi.Promoted
}

// recordShrink sets ShrunkTo in the mirror object of a promoted topic. Its copy back would otherwise
// skip the first records of later partitions with the removed numbers.
func (m *machine) recordShrink(topic TopicID, count int32) {
	o, _ := m.now().Object(linkapi.MirrorKind, topic.String())
	var fields map[string]json.RawMessage
	if json.Unmarshal(o.Value, &fields) != nil || fields["ends"] == nil || fields["standby"] != nil {
		return
	}
	var earlier int32
	if json.Unmarshal(fields["shrunkTo"], &earlier) == nil {
		count = min(count, earlier)
	}
	fields["shrunkTo"] = mustJSON(count)
	m.putFields(o, fields)
}

// dropHiddenRanges removes the linkapi.MirrorPolicy.HiddenRanges of the partitions from count on, which are being
// deleted. They would hide the records of later partitions with those numbers.
func (m *machine) dropHiddenRanges(topic TopicID, count int32) {
	o, _ := m.now().Object(linkapi.MirrorKind, topic.String())
	var fields map[string]json.RawMessage
	var hidden map[int32]json.RawMessage
	if json.Unmarshal(o.Value, &fields) != nil || json.Unmarshal(fields["cuts"], &hidden) != nil {
		return
	}
	maps.DeleteFunc(hidden, func(index int32, _ json.RawMessage) bool { return index >= count })
	fields["cuts"] = mustJSON(hidden)
	m.putFields(o, fields)
}

func (m *machine) putFields(o Object, fields map[string]json.RawMessage) {
	o.Value = mustJSON(fields)
	o.Version = o.Version%math.MaxInt64 + 1
	m.putObject(o)
}
