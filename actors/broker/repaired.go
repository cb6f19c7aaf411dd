package broker

import (
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence"
)

// A repair of the store may have lost whole logs. Created as new ones, their replicas
// would vote, and could elect a leader that lacks acknowledged records.

// recreateMetadataLog is called before the metadata partition starts. A sole founder is
// left to foundOnce.
func (b *Broker) recreateMetadataLog(founders []int32) error {
	if !b.repaired.Load() || b.env.Exchange == nil || slices.Equal(founders, []int32{b.Node()}) {
		return nil
	}
	if err := b.env.Store.RecreateLogs([]string{partition.LogName(metadataTopicID, 0)}); err != nil {
		return fmt.Errorf("prepare the metadata of a repaired node: %w", err)
	}
	return nil
}

// recreatePartitionLogs is called before any partition starts. image must be current.
func (b *Broker) recreatePartitionLogs(image *controller.Image) error {
	if !b.repaired.Load() {
		return nil
	}
	var err error
	if b.env.Exchange != nil {
		err = b.env.Store.RecreateLogs(b.expectedLogs(image))
	}
	if err == nil {
		err = b.env.Store.Do(&persistence.Write{Deletes: [][]byte{persistence.RepairedKey()}})
	}
	if err != nil {
		return fmt.Errorf("prepare the replicas of a repaired node: %w", err)
	}
	b.repaired.Store(false)
	return nil
}
