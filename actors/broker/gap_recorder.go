package broker

import (
	"context"
	"encoding/json"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
)

// recordsAtOnce is how many topics record their gaps concurrently, to share an fsync.
const recordsAtOnce = 64

// unrecorded returns the changes that add the gaps at which groups stand to their topics' offsetgap.Recorded.
func (s *gapSkipper) unrecorded(ctx context.Context, image *controller.Image, groups []groupCommits, ahead map[partition.ID]offsetgap.List) []controller.ObjectChange {
	waiting, starts := map[partition.ID][]int64{}, map[partition.ID]int64{}
	for _, g := range groups {
		for _, p := range g.positions {
			_, atGap := ahead[p.id].At(p.offset)
			if t, ok := image.Topic(p.id.Topic); ok && atGap && gapsAreFinal(image, t.ID) {
				waiting[p.id], starts[p.id] = append(waiting[p.id], p.offset), 0
			}
		}
	}
	if len(waiting) == 0 {
		return nil
	}
	found := map[string]offsetgap.Recorded{}
	for id, gaps := range s.gapsFrom(ctx, starts) { // ahead lacks their beginnings
		if found[id.Topic] == nil {
			found[id.Topic] = offsetgap.Recorded{}
		}
		for _, offset := range waiting[id] {
			if gap, ok := gaps.At(offset); ok {
				found[id.Topic].Add(id.Index, gap)
			}
		}
	}
	var changes []controller.ObjectChange
	for topic, gaps := range found {
		if change, needed := addRecordedGaps(image, topic, gaps); needed {
			changes = append(changes, change)
		}
	}
	return changes
}

// addRecordedGaps returns a change that fails if another node has added its own meanwhile.
func addRecordedGaps(image *controller.Image, topic string, found offsetgap.Recorded) (_ controller.ObjectChange, needed bool) {
	old, exists := image.Object(inventory.OffsetGaps, topic)
	if !exists {
		old.Version = controller.ObjectAbsent
	}
	all := offsetgap.ParseRecorded(old.Value)
	for index, gaps := range found {
		needed = all.Add(index, gaps...) || needed
	}
	value, _ := json.Marshal(all) // it has only numbers
	return controller.ObjectChange{Kind: inventory.OffsetGaps, Name: topic, Value: value, IfVersion: old.Version}, needed
}

// record leaves what fails to a later pass, which finds the groups at the ends of the same gaps.
func (s *gapSkipper) record(ctx context.Context, changes []controller.ObjectChange) {
	ctx, cancel := context.WithTimeout(ctx, peerMax)
	defer cancel()
	control := s.catalog.Controller()
	_ = task.Each(changes, recordsAtOnce, func(_ int, change controller.ObjectChange) error {
		if err := control.AlterObjects(ctx, change); err != nil {
			s.env.Log.Debug("cannot record offset gaps", "topic", change.Name, "err", err)
		}
		return nil // the other topics go on
	})
}
