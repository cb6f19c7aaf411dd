package tiering

import (
	"cmp"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

// hostPositionsMax bounds the positions of edge hosts in one node's stop, and in a request for several partitions.
const hostPositionsMax = 50_000

// placedHost is a host's position in a partition.
type placedHost struct {
	place
	partitionlog.HostPosition
}

// saveHosts puts the newest limit of all into stop.
func saveHosts(stop *catalog.Stop, all []placedHost, limit int) {
	slices.SortFunc(all, func(a, b placedHost) int { return cmp.Compare(b.Time, a.Time) })
	stop.MoreHosts = len(all) > limit
	stop.Hosts = map[controller.TopicID]map[int32][]partitionlog.HostPosition{}
	for _, h := range all[:min(len(all), limit)] {
		if stop.Hosts[h.Topic] == nil {
			stop.Hosts[h.Topic] = map[int32][]partitionlog.HostPosition{}
		}
		stop.Hosts[h.Topic][h.Index] = append(stop.Hosts[h.Topic][h.Index], h.HostPosition)
	}
}

// hosts returns the highest position of each host in any replica of p. There are none if the store
// lacks records: a host then has to send what it still has.
func (s *source) hosts(p *partitionPlan) []partitionlog.HostPosition {
	if p.row.Problem != "" || p.reached > p.newest().Next {
		return nil
	}
	var all []partitionlog.HostPosition
	for _, stop := range s.stops {
		all = append(all, stop.Hosts[p.Topic][p.Index]...)
	}
	slices.SortFunc(all, func(a, b partitionlog.HostPosition) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(b.Position, a.Position))
	})
	return slices.CompactFunc(all, func(a, b partitionlog.HostPosition) bool { return a.ID == b.ID })
}

// hostsMayRepeat reports whether s has edge hosts and tiered topics, and not all positions came back.
// whole says that all records did.
func (s *source) hostsMayRepeat(whole bool) bool {
	if s.stops != nil && whole {
		return slices.ContainsFunc(s.stops, func(stop catalog.Stop) bool { return stop.MoreHosts })
	}
	return slices.ContainsFunc(s.Topics, controller.TopicSpec.Tiered) &&
		slices.ContainsFunc(s.Items, func(item inventory.Item) bool { return item.Kind == inventory.Host })
}
