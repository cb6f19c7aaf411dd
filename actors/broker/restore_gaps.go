package broker

import (
	"strconv"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/persistence"
)

// RestoreGaps returns, by the names of their logs, how many offsets the partitions of users' topics
// skip in a store that is being restored. It returns none if the metadata cannot be read.
func RestoreGaps(store *persistence.Store, gap lineage.Gap) map[string]int64 {
	image, _, err := StoredMetadata(store)
	if err != nil {
		return nil
	}
	logs, gaps := raftLogs(store), map[string]int64{}
	for _, t := range image.Topics() {
		if inventory.RoleOf(t.Name) != inventory.Records {
			continue
		}
		for index := range t.Partitions {
			if log := logs[partition.LogName(t.ID, int32(index))]; log != nil {
				gaps[log.Name()] = gap.Offsets(partition.StoredPeak(log))
			}
		}
	}
	return gaps
}

var chosenGapKey = persistence.NodeKey("chosen-gap")

// ChosenGapMark records in a store that is being restored whether the operator has chosen its gaps.
func ChosenGapMark(chosen bool) persistence.KV {
	return persistence.KV{Key: chosenGapKey, Value: []byte(strconv.FormatBool(chosen))}
}

// HasChosenGap reads that mark.
func HasChosenGap(store *persistence.Store) bool {
	value, _, err := store.Get(chosenGapKey)
	return err != nil || string(value) == "true"
}
