package kafka

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/persistence/record"
)

// loopGuard keeps events out of the topic that they were read from. Validation misses such a
// loop where the source and the sink have different addresses for one cluster.
type loopGuard struct {
	// cluster asks for the id of the sink's cluster. It is nil for the node's own, whose addresses
	// the agent has compared.
	cluster func(context.Context) (id string, err error)
	// chosen says that the user has decided where events go. Two clusters can have one id, so
	// there must be such a way out.
	chosen bool

	id     string
	asked  bool // for id
	warned bool
}

// check fails if event i must not be written to topic.
func (g *loopGuard) check(ctx context.Context, route *kafkaRoute, s *record.Slab, i int, topic string) error {
	origin, known := s.Header(i, route.originMark)
	_, fromKafka := s.Header(i, "offset")
	returns := known && string(origin) == topic || !known && fromKafka && route.override && topic != route.topic
	if !returns {
		return nil
	}
	from, known := s.Header(i, recordfield.ClusterMark)
	if !known || g.cluster == nil {
		g.warn(route.log, topic)
		return nil
	}
	if !g.asked {
		id, err := g.cluster(ctx)
		if err != nil {
			return err
		}
		g.id, g.asked = id, true
	}
	switch {
	case string(from) != g.id:
		return nil
	case g.chosen:
		g.warn(route.log, topic)
		return nil
	}
	return fmt.Errorf("events would loop: they were read from topic %s of this cluster (%s); set another kafka.topic, "+
		"or allowTopicOverride = true if two clusters have that id", topic, g.id)
}

func (g *loopGuard) warn(log *slog.Logger, topic string) {
	if !g.warned {
		g.warned = true
		log.Warn("events go to the topic that they were read from, and loop if the cluster is the same too; "+
			"then set another kafka.topic, and allowTopicOverride = false", "topic", topic)
	}
}
