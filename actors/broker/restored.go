package broker

import (
	"fmt"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
)

// adoptRestored prepares the logs of a node that was restored into a cluster, once, before
// any partition starts. image must be current. Only the follower's goroutine calls it.
func (b *Broker) adoptRestored(image *controller.Image) error {
	if !b.restored.Adopting {
		return nil
	}
	if err := b.env.Store.AdoptLogs(b.expectedLogs(image)); err != nil {
		return fmt.Errorf("prepare the replicas of a restored node: %w", err)
	}
	b.restored.Adopting = false
	return nil
}

// expectedLogs names the logs of the replicas that image places on this node.
func (b *Broker) expectedLogs(image *controller.Image) (names []string) {
	for _, t := range image.Topics() {
		for n := range t.Partitions {
			if b.belongs(&t.Partitions[n]) {
				names = append(names, partition.LogName(t.ID, int32(n)))
			}
		}
	}
	return names
}
