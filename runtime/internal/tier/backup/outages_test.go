package backup

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
)

func TestAPointKeepsWhatTheLastOneHadOfAnOfflinePartition(t *testing.T) {
	orders, offsets, began := controller.TopicID{1}, controller.TopicID{2}, time.Unix(1000, 0)
	group := func(name string) catalog.Group { return catalog.Group{Group: coordinated.Group{Name: name}} }
	last := &catalog.Catalog{
		Groups: []catalog.Group{group("listed"), group("unlisted")},
		Point:  catalog.Point{At: began, Topics: map[controller.TopicID][]catalog.Range{orders: {{End: 5}, {End: 7}}}},
	}
	for minutes := 1; minutes <= 2; minutes++ {
		next := &catalog.Catalog{Groups: []catalog.Group{group("listed")}, Point: catalog.Point{
			At:      began.Add(time.Duration(minutes) * time.Minute),
			Topics:  map[controller.TopicID][]catalog.Range{orders: {{End: 50}, {}}},
			Offline: []catalog.Offline{{Topic: orders, Index: 1, Name: "orders-1"}, {Topic: offsets, Name: coordinated.OffsetsTopic + "-0"}},
		}}
		keepOffline(next, last)
		if got := next.Point.Topics[orders]; !slices.Equal(got, []catalog.Range{{End: 50}, {End: 7}}) {
			t.Errorf("point %d has the ranges %v", minutes, got)
		}
		if since := next.Point.Offline[0].Since; !since.Equal(began) {
			t.Errorf("point %d lacks the partition since %v, want %v", minutes, since, began)
		}
		if len(next.Groups) != 2 || next.Groups[1].Name != "unlisted" {
			t.Errorf("point %d has the groups %v", minutes, next.Groups)
		}
		last = next
	}
}
