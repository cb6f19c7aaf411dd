package broker

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence/record"
)

// putMissingFloors gives a growth floor to the topics that an earlier release has recovered without
// one. Only their partitions tell which those are. What fails is left to a later pass.
func (s *gapSkipper) putMissingFloors(ctx context.Context) {
	image, widths := s.catalog.image(), map[controller.TopicID]int64{}
	generations := image.Lineage()
	s.catalog.Partitions(func(ref partition.Ref) {
		topic := controller.TopicID(ref.TopicID())
		if ref.Leading() && ref.HighWatermark() >= lineage.WideGapMin && image.GrowthFloor(topic) == 0 && gapsAreFinal(image, topic) {
			widths[topic] = max(widths[topic], generations.EarlierGaps(tracesOf(ref)))
		}
	})
	var items []inventory.Item
	for topic, width := range widths {
		items = append(items, image.RaisedGrowthFloor(topic, width)...)
	}
	if len(items) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, peerMax)
	defer cancel()
	if _, err := s.catalog.Controller().PutItems(ctx, items); err != nil {
		s.env.Log.Debug("cannot set growth floors", "err", err)
		return
	}
	s.env.Log.Info("partitions that are added to topics which an earlier release recovered will begin after an offset gap", "topics", len(items))
}

func tracesOf(ref partition.Ref) lineage.Traces {
	start := ref.LocalStart()
	t := lineage.Traces{Trimmed: start > 0, End: int64(ref.HighWatermark()), Epoch: ref.LeaderEpoch()}
	for _, g := range ref.Gaps(start, time.Time{}) {
		t.Gaps = append(t.Gaps, lineage.TracedGap{Offsets: g.To - g.From, EpochBefore: ref.EpochAt(record.Offset(g.From - 1))})
	}
	return t
}
