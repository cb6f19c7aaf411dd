package controller

import (
	"encoding/json"

	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/scaling"
	"github.com/sluicehq/sluice/persistence/record"
)

func removedOf(topic TopicID) Resource {
	return Resource{inventory.Lineage, scaling.RemovedName(topic)}
}

// keepRemovedEnds adds the seals of the partitions that t is about to lose to its scaling.RemovedEnds.
func (m *machine) keepRemovedEnds(t *Topic) {
	var ends []record.Offset
	_ = json.Unmarshal([]byte(m.now().configs[removedOf(t.ID)][scaling.RemovedEnds]), &ends) // there may be none
	for index, seal := range t.Generations[len(t.Generations)-2].Seals {
		if index == len(ends) {
			ends = append(ends, 0)
		}
		if index >= t.Lasting() {
			ends[index] = max(ends[index], seal)
		}
	}
	m.stage(change{Configs: &configsSet{removedOf(t.ID), map[string]string{scaling.RemovedEnds: string(mustJSON(ends))}}})
}

func (m *machine) dropRemovedEnds(topic TopicID) {
	if m.now().configs[removedOf(topic)] != nil {
		m.stage(change{Configs: &configsSet{Resource: removedOf(topic)}})
	}
}
