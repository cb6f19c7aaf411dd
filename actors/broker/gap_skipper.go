package broker

import (
	"context"
	"encoding/json"
	"math"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
)

// A gap comes with an election or a change of the metadata. After one, the pause between two passes
// doubles from the first of these to the second.
const (
	skipPauseMin = 100 * time.Millisecond
	skipPauseMax = 15 * time.Second
)

// gapSkipper moves the committed offsets that stand at an offset gap past it, in the groups that this
// node coordinates. Kafka's tools subtract offsets, and would show the gap as lag until a record
// after it is committed. It does no more than a consumer that fetched now, and records those
// gaps in the metadata for the inventory's digests. It also runs putMissingFloors.
type gapSkipper struct {
	loop      *loop
	env       *nodeEnv
	catalog   *Catalog
	lagReader *LagReader
}

// run is an incarnation of broker/gap-skipper.
func (s *gapSkipper) run(in *supervise.Run) {
	var commits commitCache
	for wait := skipPauseMin; s.loop.proceed(in.Ctx); {
		began := time.Now()
		s.putMissingFloors(in.Ctx)
		s.pass(in.Ctx, &commits)
		backoff.Sleep(in.Ctx, min(skipPauseMin+pausePerPass*time.Since(began), peerMax))
		select {
		case <-s.loop.wake:
			wait = skipPauseMin
		case <-time.After(wait):
			wait = min(2*wait, skipPauseMax)
		case <-in.Ctx.Done():
		}
	}
}

func (s *gapSkipper) pass(ctx context.Context, commits *commitCache) {
	if s.env.Admitted != nil && !s.env.Admitted() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*peerMax)
	defer cancel()
	image := s.catalog.image()
	groups := commits.read(ctx, s.lagReader, image)
	gaps := s.gapsAhead(ctx, groups)
	records := s.unrecorded(ctx, image, groups, gaps)
	skips := map[group.Ref][]group.GapSkip{}
	for _, g := range groups {
		for _, p := range g.positions {
			to := gaps[p.id].Past(p.offset)
			if t, ok := image.Topic(p.id.Topic); ok && to > p.offset && gapsAreFinal(image, t.ID) {
				skips[g.coordinator] = append(skips[g.coordinator], group.GapSkip{Group: g.name, Topic: t.ID, Partition: p.id.Index, From: p.offset, To: to})
			}
		}
	}
	// A leader may know of a restore before this node does. Any change brings another pass.
	current := func() bool { return s.catalog.Controller().CatchUp(ctx) == nil && s.catalog.image() == image }
	if len(records) > 0 && current() {
		s.record(ctx, records) // first, so that no copy has a moved group without its gap
	}
	if len(skips) == 0 || !current() {
		return
	}
	for coordinator, list := range skips {
		coordinator.SkipGaps(list)
	}
}

// gapsAreFinal reports that no restore is about to fill a topic's gaps, and that no link sets its offsets.
func gapsAreFinal(image *controller.Image, topic controller.TopicID) bool {
	_, restoring := image.Object(controller.TierRestoringKind, topic.Hex())
	return !restoring && !image.Fence().RefusesWrites() && !isMirror(image, topic)
}

// gapsAhead returns the gaps that some group has yet to pass, or has just passed.
func (s *gapSkipper) gapsAhead(ctx context.Context, groups []groupCommits) map[partition.ID]offsetgap.List {
	lowest := map[partition.ID]int64{}
	for _, g := range groups {
		for _, p := range g.positions {
			from := max(p.offset-1, 0)
			if known, ok := lowest[p.id]; !ok || from < known {
				lowest[p.id] = from
			}
		}
	}
	return s.gapsFrom(ctx, lowest)
}

// gapsFrom returns the gaps of partitions, each from an offset on. It asks about each partition once.
func (s *gapSkipper) gapsFrom(ctx context.Context, lowest map[partition.ID]int64) map[partition.ID]offsetgap.List {
	var q Ends
	for id, offset := range lowest {
		q.IDs = append(q.IDs, id)
		q.From = append(q.From, math.MaxInt64) // so that no time is looked up
		q.GapsFrom = append(q.GapsFrom, offset)
	}
	all := map[partition.ID]offsetgap.List{}
	for i, gaps := range s.lagReader.ends(ctx, q).Gaps {
		if len(gaps) > 0 {
			all[q.IDs[i]] = gaps
		}
	}
	return all
}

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
