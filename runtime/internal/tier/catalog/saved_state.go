package catalog

import (
	"cmp"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/persistence/partitionlog"
)

// SavedEntriesMax bounds the entries of each kind in one node's stop, and those in a request for several partitions.
const SavedEntriesMax = 50_000

// SavedStates is how a Stop stores the partition.SavedState of the node's tiered partitions.
type SavedStates struct {
	// Hosts are the positions of edge hosts. MoreHosts says that the oldest are left out.
	Hosts     map[controller.TopicID]map[int32][]partitionlog.HostPosition `json:"hosts,omitempty"`
	MoreHosts bool                                                         `json:"moreHosts,omitempty"`
}

// Partition identifies a partition.
type Partition struct {
	Topic controller.TopicID
	Index int32
}

// SaveStates keeps the newest limit entries of each kind.
func SaveStates(states map[Partition]partition.SavedState, limit int) (saved SavedStates) {
	type placedHost struct {
		Partition
		partitionlog.HostPosition
	}
	var all []placedHost
	for at, state := range states {
		for _, h := range state.Hosts {
			all = append(all, placedHost{at, h})
		}
	}
	slices.SortFunc(all, func(a, b placedHost) int { return cmp.Compare(b.Time, a.Time) })
	saved.MoreHosts = len(all) > limit
	saved.Hosts = map[controller.TopicID]map[int32][]partitionlog.HostPosition{}
	for _, h := range all[:min(len(all), limit)] {
		if saved.Hosts[h.Topic] == nil {
			saved.Hosts[h.Topic] = map[int32][]partitionlog.HostPosition{}
		}
		saved.Hosts[h.Topic][h.Index] = append(saved.Hosts[h.Topic][h.Index], h.HostPosition)
	}
	return saved
}

// MergeStates returns the newest state that any replica of p has saved.
func MergeStates(stops []Stop, p Partition) partition.SavedState {
	var all []partitionlog.HostPosition
	for _, stop := range stops {
		all = append(all, stop.Hosts[p.Topic][p.Index]...)
	}
	slices.SortFunc(all, func(a, b partitionlog.HostPosition) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(b.Position, a.Position))
	})
	return partition.SavedState{Hosts: slices.CompactFunc(all, func(a, b partitionlog.HostPosition) bool { return a.ID == b.ID })}
}

// MissingState describes the effect of each kind that a restore of c may lack. whole says that all records came back.
func (c *Catalog) MissingState(stops []Stop, whole bool) (effects []string) {
	if c.hostsMayRepeat(stops, whole) {
		effects = append(effects, "an edge host may repeat, in a tiered topic, the batches that were not acknowledged to it")
	}
	return effects
}

// hostsMayRepeat reports whether c has edge hosts and tiered topics, and not all positions came back.
func (c *Catalog) hostsMayRepeat(stops []Stop, whole bool) bool {
	if stops != nil && whole {
		return slices.ContainsFunc(stops, func(stop Stop) bool { return stop.MoreHosts })
	}
	return slices.ContainsFunc(c.Topics, controller.TopicSpec.Tiered) &&
		slices.ContainsFunc(c.Items, func(item inventory.Item) bool { return item.Kind == inventory.Host })
}
