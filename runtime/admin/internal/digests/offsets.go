package digests

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
)

// gapsTimeout bounds the wait for partitions without a leader, whose offsets are taken as they are.
const gapsTimeout = 5 * time.Second

// normalizeOffsets puts each offset right after the last record before it. A recovery moves a group
// past its offset gap, and the group must still have the digest that it had in the original, also
// when retention has deleted that gap.
func normalizeOffsets(ctx context.Context, image *controller.Image, client *kgo.Client, groups []coordinated.Group) {
	var partitions kadm.Offsets
	for _, g := range groups {
		for _, o := range g.Offsets {
			partitions.AddOffset(o.Topic, o.Partition, 0, -1)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, gapsTimeout)
	defer cancel()
	gaps, _ := gapquery.WithLastMarkers(ctx, client, partitions)
	recorded := map[string]offsetgap.Recorded{}
	for _, o := range image.Objects(inventory.OffsetGaps) {
		recorded[o.Name] = offsetgap.ParseRecorded(o.Value)
	}
	for _, g := range groups {
		for i, o := range g.Offsets {
			all := recorded[o.Topic][o.Partition].With(gaps[o.Topic][o.Partition]...)
			g.Offsets[i].Offset = all.Before(o.Offset)
		}
	}
}
