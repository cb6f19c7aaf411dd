package controller

import (
	"encoding/json"
	"slices"

	"github.com/sluicehq/sluice/internal/cluster/inventory"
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
