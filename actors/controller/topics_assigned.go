package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

// checkAssigned refuses replicas chosen by a client that could not elect a leader.
func (c candidates) checkAssigned(partitions [][]int32) error {
	for _, replicas := range partitions {
		var down []int32
		for _, node := range c[tierDown] {
			if slices.Contains(replicas, node) {
				down = append(down, node)
			}
		}
		if len(down) > 0 && 2*len(down) >= len(replicas) {
			return refuse(kerr.InvalidReplicaAssignment, "a partition on brokers %v needs a majority of them to elect a leader (down: %v)",
				brokerid.Map(replicas, brokerid.Of), brokerid.Map(down, brokerid.Of))
		}
	}
	return nil
}
