package broker

import (
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
)

func TestOnlyANodeThatDrainsByItselfCountsAsStopping(t *testing.T) {
	image := &controller.Image{Brokers: []controller.Broker{
		{Node: 1, State: controller.Alive}, {Node: 2, State: controller.Draining}, {Node: 3, State: controller.Draining, Remove: true},
	}}
	for node, want := range map[int32]bool{-1: false, 1: false, 2: true, 3: false} {
		if got := stopping(image, node); got != want {
			t.Errorf("node %d is stopping: %v, want %v", node, got, want)
		}
	}
}
