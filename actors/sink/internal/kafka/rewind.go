package kafka

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/sluicehq/sluice/actors/sink/api"
)

// rewindGuard protects a sink on an edge host whose disk is restored from a snapshot, or cloned.
// Its channel then reuses positions for new events, which the partitions would drop as repeats.
// So the sink stores how far it goes before it sends, and takes a new producer id if a partition
// is further than that. A nil guard does nothing.
type rewindGuard struct {
	atStart, stored map[string]int64 // the reach, by topic
	end             int64            // of the delivery
}

// reach is above every position that a producer id has ever sent to a topic.
type reach struct{ Producer, End int64 }

func (g *rewindGuard) begin(batch *api.Batch) {
	if last := len(batch.Views) - 1; g != nil && last >= 0 {
		g.end = int64(batch.Place(last)) + int64(batch.Views[last].Count)
	}
}

func (g *rewindGuard) reachAtStart(k *kafkaHere, topic string) int64 {
	if _, read := g.atStart[topic]; !read {
		var r reach
		if json.Unmarshal(k.env.State["reach/"+topic], &r) != nil || r.Producer != k.feeder {
			r.End = 0
		}
		g.atStart[topic] = r.End
	}
	return g.atStart[topic]
}

// extend comes after all partitions of the topic have passed check: it erases the evidence.
func (g *rewindGuard) extend(ctx context.Context, k *kafkaHere, topic string) error {
	if g == nil || g.end <= max(g.reachAtStart(k, topic), g.stored[topic]) {
		return nil
	}
	err := k.keep(ctx, "reach/"+topic, reach{k.feeder, g.end})
	if err == nil {
		g.stored[topic] = g.end
	}
	return err
}

// check fails the delivery if the partition of f has positions that this disk never sent.
func (g *rewindGuard) check(ctx context.Context, k *kafkaHere, f *feed) error {
	if g == nil || f.last < g.reachAtStart(k, f.id.Topic) || f.last <= f.of.begun {
		return nil
	}
	if err := k.keep(ctx, fedAsName, fedAs{}); err != nil {
		return err
	}
	k.begun, k.topics = false, map[string]*fedTopic{}
	return fmt.Errorf("produce to %s: this host's disk is an older copy, or the host has rejoined; retrying with a new producer id, so some events may arrive twice", f.id)
}
