package broker

import (
	"context"

	"github.com/sluicehq/sluice/actors/controller"
)

// AwaitLeaders is AwaitTopics without the partitions that cannot elect a leader, because
// half of their replicas or more are on nodes known to be down.
func (b *Broker) AwaitLeaders(ctx context.Context, names ...string) error {
	return b.awaitTopics(ctx, names, b.lacksQuorum)
}

func (b *Broker) lacksQuorum(image *controller.Image, p *controller.Partition) bool {
	down := 0
	for _, node := range p.Replicas {
		// A node that has just started has met nobody yet, which says nothing about the others.
		if is, _ := image.Broker(node); !b.Reachable(image, node) && (is.State == controller.Fenced || b.leaders.met(node)) {
			down++
		}
	}
	return 2*down >= len(p.Replicas)
}
