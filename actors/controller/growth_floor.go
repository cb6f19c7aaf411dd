package controller

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/persistence/record"
)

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
