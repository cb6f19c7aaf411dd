package broker

import (
	"encoding/json"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence"
)

// RestoreGaps returns, by the names of their logs, how many offsets the partitions of users' topics
// skip in a store that is being restored. It returns none if the metadata cannot be read.
func RestoreGaps(store *persistence.Store, gap lineage.Gap) map[string]int64 {
	image, _, err := StoredMetadata(store)
	if err != nil {
		return nil
	}
	return storedGaps(store, image, gap)
}

func storedGaps(store *persistence.Store, image *controller.Image, gap lineage.Gap) map[string]int64 {
	logs, gaps := raftLogs(store), map[string]int64{}
	for _, t := range image.Topics() {
		if inventory.RoleOf(t.Name) != inventory.Records {
			continue
		}
		for index := range t.Partitions {
			if log := logs[partition.LogName(t.ID, int32(index))]; log != nil {
				leading := max(image.FirstOffset(t.ID, int32(index))-log.Next(), 0)
				gaps[log.Name()] = int64(leading) + gap.Offsets(partition.StoredPeak(log))
			}
		}
	}
	return gaps
}

// restoredFloors returns the growth floors that go with the gaps of a restored store.
func restoredFloors(store *persistence.Store, image *controller.Image) (map[controller.TopicID][]inventory.Item, error) {
	gap, err := readGapMark(store)
	if err != nil {
		return nil, err
	}
	gaps, floors := storedGaps(store, image, gap), map[controller.TopicID][]inventory.Item{}
	for _, t := range image.Topics() {
		widest := gap.Offsets(1) // the nodes with replicas raise it further
		for index := range t.Partitions {
			widest = max(widest, gaps[partition.LogName(t.ID, int32(index))])
		}
		floors[t.ID] = image.RaisedGrowthFloor(t.ID, widest)
	}
	return floors, nil
}

var gapKey = persistence.NodeKey("gap")

// GapMark records in a store that is being restored how its gaps are sized.
func GapMark(gap lineage.Gap) persistence.KV {
	value, _ := json.Marshal(gap) // numbers
	return persistence.KV{Key: gapKey, Value: value}
}

func readGapMark(store *persistence.Store) (gap lineage.Gap, err error) {
	value, found, err := store.Get(gapKey)
	if found {
		err = json.Unmarshal(value, &gap)
	}
	return gap, err
}

// HasChosenGap reports whether the operator has chosen the gaps of the store's last restore.
func HasChosenGap(store *persistence.Store) bool {
	gap, err := readGapMark(store)
	return err != nil || gap.Fixed != nil
}
