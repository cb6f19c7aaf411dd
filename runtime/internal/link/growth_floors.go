package link

import (
	"context"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// copyGrowthFloors raises the mirrors' floors to the source's. Unlike items they are never compared:
// each side raises its own in a recovery.
func copyGrowthFloors(ctx context.Context, s *session) error {
	var items []inventory.Item
	view := s.view()
	for _, m := range s.mirrors(linkapi.Mirroring) {
		if floor := s.export.GrowthFloors[m.Topic]; floor > int64(view.GrowthFloor(m.ID)) {
			items = append(items, inventory.Item{Kind: inventory.GrowthFloor, Name: m.Topic, Value: linkmeta.JSON(floor)})
		}
	}
	_, err := s.control().PutItems(ctx, items)
	return err
}

// firstOffsets tells where the source's partitions begin, which a copy that lags may not have reached.
func (m mirror) firstOffsets(image *controller.Image, reports map[partition.ID]replicaReport) offsets {
	firsts := offsets{}
	for _, id := range partitionsOf(m) {
		first := image.FirstOffset(m.ID, id.Index)
		if reports[id].End == 0 { // the item may lag too
			first = max(first, image.GrowthFloor(m.ID))
		}
		firsts[id] = int64(first)
	}
	return firsts
}

// widestGap is the most offsets that a failover skips in a partition of a stopped mirror.
func (m mirror) widestGap() (gap int64) {
	for index, next := range m.Next {
		gap = max(gap, next-m.Ends[index])
	}
	return gap
}
