package kafka

import (
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
)

// thirdVoterOf is nil if p has none.
func (v *clusterView) thirdVoterOf(image *controller.Image, topic string, p *controller.Partition) *kafkatag.ThirdVoter {
	node := p.ThirdVoter()
	if node == 0 {
		return nil
	}
	_, _, inSync, _ := v.leaders.Leadership(partition.ID{Topic: topic, Index: p.Index})
	return &kafkatag.ThirdVoter{Broker: v.brokerID(node), InSync: slices.Contains(inSync, node) && v.leaders.Reachable(image, node)}
}

// reassigned reports whether the replicas that Kafka's clients see of p are changing. A third
// voter that comes or moves is no reassignment: Kafka's tool would refuse to begin another.
func reassigned(p *controller.Partition) bool {
	return !p.Reverting() && !slices.Equal(p.WantedListed(), p.Listed())
}

// replicasOf lists p's replicas as Kafka does: during a reassignment the target, then those that leave.
// Third voters are left out.
func replicasOf(p *controller.Partition) []int32 {
	target := p.WantedListed()
	if p.Target == nil {
		return target
	}
	leaving := slices.DeleteFunc(slices.Clone(p.Nodes()), func(n int32) bool {
		third := n == p.ThirdVoter() || slices.Contains(p.Target, n) && !slices.Contains(p.Listed(), n)
		return third || slices.Contains(target, n)
	})
	return slices.Concat(target, leaving)
}
