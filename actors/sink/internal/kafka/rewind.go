package kafka

import (
	"context"
	"fmt"

	"github.com/sluicehq/sluice/actors/sink/api"
)

// rewindGuard protects a sink on an edge host whose disk is restored from a snapshot, or cloned.
// Its channel then reuses positions for new events, which the partitions would drop as repeats.
// So the sink stores how far it goes before it sends, and takes a new producer id if a partition
// is further than that. A nil guard does nothing.
type rewindGuard struct {
	stored       fedAs
	reachAtStart int64
}

func (g *rewindGuard) extend(ctx context.Context, k *kafkaHere, batch *api.Batch) error {
	if g == nil || len(batch.Views) == 0 {
		return nil
	}
	last, next := len(batch.Views)-1, g.stored
	if next.Reach = int64(batch.Place(last)) + int64(batch.Views[last].Count); next.Reach <= g.stored.Reach {
		return nil
	}
	err := k.keep(ctx, fedAsName, next)
	if err == nil {
		g.stored = next
	}
	return err
}

// check fails the delivery if the partition of f has positions that this disk never sent.
func (g *rewindGuard) check(ctx context.Context, k *kafkaHere, f *feed) error {
	if g == nil || f.last < g.reachAtStart || f.last <= f.of.begun {
		return nil
	}
	if err := k.keep(ctx, fedAsName, fedAs{}); err != nil {
		return err
	}
	k.begun, k.topics = false, map[string]*fedTopic{}
	return fmt.Errorf("produce to %s: this host's disk is an older copy, or the host has joined anew; retrying with a new producer id, so some events may arrive twice", f.id)
}
