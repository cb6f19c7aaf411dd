package broker

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence"
)

// recovery prepares the logs of a store that was restored or repaired.
type recovery struct {
	env      *nodeEnv
	restored persistence.Restored // the last restore of the store, if any
	repaired atomic.Bool          // logs may be missing; see persistence.RepairedKey
	// metadataWhole says that the second copy has made up for all that the repair has dropped from the metadata.
	metadataWhole atomic.Bool
}

// adoptRestored prepares the logs of a node that was restored into a cluster, once, before
// any partition starts. image must be current. Only placement's goroutine calls it.
func (r *recovery) adoptRestored(image *controller.Image) error {
	if !r.restored.Adopting {
		return nil
	}
	if err := r.env.Store.AdoptLogs(r.expectedLogs(image)); err != nil {
		return fmt.Errorf("prepare the replicas of a restored node: %w", err)
	}
	r.restored.Adopting = false
	return nil
}

// expectedLogs names the logs of the replicas that image places on this node.
func (r *recovery) expectedLogs(image *controller.Image) (names []string) {
	for _, t := range image.Topics() {
		for n := range t.Partitions {
			if r.env.belongs(&t.Partitions[n]) {
				names = append(names, partition.LogName(t.ID, int32(n)))
			}
		}
	}
	return names
}

// A repair of the store may have lost whole logs. Created as new ones, their replicas
// would vote, and could elect a leader that lacks acknowledged records.

// recreateMetadataLog is called before the metadata partition starts. A sole founder is
// left to foundOnce.
func (r *recovery) recreateMetadataLog(founders []int32) error {
	if !r.repaired.Load() || r.env.Exchange == nil || slices.Equal(founders, []int32{r.env.Node()}) {
		return nil
	}
	if err := r.env.Store.RecreateLogs([]string{metadataLogName}); err != nil {
		return fmt.Errorf("prepare the metadata of a repaired node: %w", err)
	}
	return nil
}

// recreatePartitionLogs is called before any partition starts. image must be current.
func (r *recovery) recreatePartitionLogs(image *controller.Image) error {
	if !r.repaired.Load() {
		return nil
	}
	err := r.resolveUnknownMembers(image)
	if err == nil && r.env.Exchange != nil {
		err = r.env.Store.RecreateLogs(r.expectedLogs(image))
	}
	if err == nil {
		err = r.markEmptyLogs(image)
	}
	if err == nil {
		err = r.env.Store.Do(&persistence.Write{Deletes: [][]byte{persistence.RepairedKey()}})
	}
	if err != nil {
		return fmt.Errorf("prepare the replicas of a repaired node: %w", err)
	}
	r.repaired.Store(false)
	return nil
}
