package broker

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// scaler tells the metadata what it must know of ordered topics whose number of
// partitions has changed, of the partitions that this node leads. It remembers
// only what it saw of those that are to go. Only its loop uses it, so it has no lock.
type scaler struct {
	loop         *loop
	env          *nodeEnv
	catalog      *Catalog
	coordination *Coordination
	lagReader    *LagReader

	// The state of one incarnation.
	grown map[controller.TopicID]grown
	still map[place]still             // of partitions that are to go
	ready map[controller.TopicID]bool // those that are to go took no more records at the last look

	checked map[sealID]sealCheck
}

// grown is since when this node knows of a generation that is over.
type grown struct {
	until int64 // tells it from others
	since time.Time
}

// known is for how long this node has known that t has another number of partitions.
// The time that the metadata has for it is of another clock: that may be wrong, and
// producers must not be cut short.
func (s *scaler) known(t *controller.Topic) time.Duration {
	until := t.Generations[len(t.Generations)-2].Until
	if s.grown[t.ID].until != until {
		s.grown[t.ID] = grown{until, time.Now()}
	}
	return time.Since(s.grown[t.ID].since)
}

// still is a log that has not changed since.
type still struct {
	end   record.Offset
	bytes int64 // compaction changes only these
	since time.Time
	// given is Ref.GivenTo. It may read from the tier, and a shrink may wait for years.
	given record.Offset
}

// stillFor is how long nobody must have written to a partition before it goes:
// then its producers have been stopped, or know of others.
const stillFor = 5 * time.Second

// scale is an incarnation of broker/scaler. Its waits start over, which only delays a seal.
func (s *scaler) scale(in *supervise.Run) {
	s.grown, s.still, s.ready = map[controller.TopicID]grown{}, map[place]still{}, map[controller.TopicID]bool{}
	s.checked = map[sealID]sealCheck{}
	s.loop.every(in.Ctx, shepherdEvery, func() { s.look(in.Ctx) })
}

func (s *scaler) look(ctx context.Context) {
	maps.DeleteFunc(s.still, func(at place, _ still) bool {
		t, ok := s.catalog.image().TopicByID(at.topic)
		return !ok || !t.Retiring(at.index)
	})
	maps.DeleteFunc(s.checked, func(id sealID, _ sealCheck) bool {
		t, ok := s.catalog.image().TopicByID(id.topic)
		return !ok || int(id.generation) >= len(t.Generations)-1
	})
	topics := *s.catalog.topics.Load()
	for _, now := range s.catalog.image().Topics() {
		if len(now.Generations) < 2 || !now.KeepsOrder() {
			continue
		}
		t := topics[now.Name]
		if t == nil || t.topic.ID != now.ID || isMirror(s.catalog.image(), now.ID) { // a mirror gets its source's seals
			continue
		}
		settled := s.known(now) >= settle(t.configs) // also where others lead: that may change
		for n, ref := range t.refs {
			if ref == (partition.Ref{}) || !ref.Leading() || n >= len(now.Partitions) {
				continue
			}
			if now.Retiring(int32(n)) {
				s.retire(ctx, now, ref)
			} else {
				s.seal(ctx, now, ref, settled)
			}
			s.lowerSeals(ctx, now, ref, settled)
		}
		if first := t.refs[0]; first != (partition.Ref{}) && first.Leading() && now.Lasting() < len(now.Partitions) {
			s.finish(ctx, now)
		}
	}
}

// settle is how long producers may send by the number of partitions before.
func settle(configs map[string]string) time.Duration {
	ms, _ := strconv.ParseInt(configs["scale.settle.ms"], 10, 64) // was checked
	return period.ScaleSettle.Of(time.Duration(ms) * time.Millisecond)
}

// seal finds out where generations are over in a partition.
func (s *scaler) seal(ctx context.Context, t *controller.Topic, ref partition.Ref, settled bool) {
	index := ref.ID().Index
	if g, yes := t.Unsealed(index); yes {
		if !settled {
			return
		}
		// Who leads no more without knowing it must not miss what the next one has.
		if _, err := confirmed(ctx, ref); err != nil {
			return
		}
		to, err := ref.GivenTo()
		if err != nil {
			s.env.Log.Warn("cannot find the end offset to seal after scaling; retrying", "partition", ref.ID(), "err", err)
			return
		}
		s.tell(ctx, t, g, index, to)
		period.ScaleSettle.Fired()
	}
}

// retire seals a partition that is to go when it is empty and nobody writes to it, and
// takes that back if it is not so any more. Only retention, compaction and trims empty it:
// that today's groups have read a record says nothing of tomorrow's.
func (s *scaler) retire(ctx context.Context, t *controller.Topic, ref partition.Ref) {
	index, g := ref.ID().Index, len(t.Generations)-2
	log, err := s.observe(place{t.ID, index}, ref)
	if err != nil {
		s.env.Log.Warn("cannot tell whether a partition is empty after scaling down; retrying", "partition", ref.ID(), "err", err)
		return
	}
	empty := log.given <= ref.LogStart()
	if t.Retired(index) {
		if !empty || log.end > t.Generations[g].Seals[index] {
			s.tell(ctx, t, int32(g), index, -1)
		}
		return
	}
	idle := time.Since(log.since) >= stillFor && ref.LastStable() == log.end && ref.LogEnd() == log.end
	if !empty || !idle || !s.pastSeals(ctx, t) {
		return
	}
	if hw, err := confirmed(ctx, ref); err == nil && hw == log.end {
		s.tell(ctx, t, int32(g), index, log.end)
	}
}

// observe reads a log only if it has changed since the last look.
func (s *scaler) observe(at place, ref partition.Ref) (log still, err error) {
	log = still{end: ref.HighWatermark(), bytes: ref.Size(), since: time.Now()}
	if was, known := s.still[at]; known && was.end == log.end && was.bytes == log.bytes {
		return was, nil
	}
	if log.given, err = ref.GivenTo(); err == nil {
		s.still[at] = log
	}
	return log, err
}

// pastSeals says whether all groups have read what earlier generations wrote to the
// partitions that stay, if those keys now belong elsewhere. A shrink forgets the seals.
func (s *scaler) pastSeals(ctx context.Context, t *controller.Topic) bool {
	for _, g := range t.Before() {
		if int(g.Partitions)%t.Lasting() == 0 {
			continue
		}
		for n, seal := range g.Seals[:min(len(g.Seals), t.Lasting())] {
			if seal > 0 && !s.read(ctx, partition.ID{Topic: t.Name, Index: int32(n)}, seal) {
				return false
			}
		}
	}
	return true
}

// finish has partitions go that take no more records, at the second look: all who
// lead them know it by then.
func (s *scaler) finish(ctx context.Context, t *controller.Topic) {
	seals := t.Generations[len(t.Generations)-2].Seals
	before, now := s.ready[t.ID], !slices.Contains(seals, -1)
	if s.ready[t.ID] = now; !before || !now {
		return
	}
	var ids []partition.ID
	for n := t.Lasting(); n < len(t.Partitions); n++ {
		ids = append(ids, partition.ID{Topic: t.Name, Index: int32(n)})
	}
	if !slices.Equal(s.lagReader.finalEnds(ctx, ids), seals[t.Lasting():]) {
		return
	}
	if err := s.catalog.Controller().PartitionsRead(ctx, t.ID); err != nil {
		s.env.Log.Warn("cannot remove empty partitions after scaling down; retrying", "topic", t.Name, "err", err)
	}
}

func (s *scaler) tell(ctx context.Context, t *controller.Topic, g, index int32, at record.Offset) {
	ctx, cancel := context.WithTimeout(ctx, peerMax)
	defer cancel()
	if err := s.catalog.Controller().PartitionSealed(ctx, controller.PartitionSealed{Topic: t.ID, Generation: g, Index: index, Offset: at}); err != nil {
		s.env.Log.Debug("cannot report a sealed partition to the controller; retrying", "topic", t.Name, "partition", index, "err", err)
	}
}

// confirmed is the high watermark of a partition that this node leads for sure.
func confirmed(ctx context.Context, ref partition.Ref) (record.Offset, error) {
	type answer struct {
		hw  record.Offset
		err error
	}
	a, err := task.Reply(ctx, func(done func(answer)) {
		ref.Confirm(func(hw record.Offset, err error) { done(answer{hw, err}) })
	})
	return a.hw, cmp.Or(err, a.err)
}

// read says whether every group that reads a topic has read partition id up to
// end. It asks all coordinators.
func (s *scaler) read(ctx context.Context, id partition.ID, end record.Offset) bool {
	t, any := s.catalog.image().Topic(groupTopic)
	if !any {
		return true
	}
	for n := range t.Partitions {
		q := kmsg.NewPtrListGroupsRequest()
		q.SetVersion(5) // that tells of types
		list, ok := coordinate[*kmsg.ListGroupsResponse](ctx, s.coordination, coordinatedIn(n, len(t.Partitions)), q)
		if !ok || list.ErrorCode != 0 {
			return false
		}
		for _, g := range list.Groups {
			if at, reads := s.reached(ctx, g, id); reads && at < end {
				return false
			}
		}
	}
	return true
}

// reached is how far a group is in a partition, -1 where that is not known;
// false: it does not read the topic.
func (s *scaler) reached(ctx context.Context, g kmsg.ListGroupsResponseGroup, id partition.ID) (at record.Offset, reads bool) {
	if g.GroupType == "Share" {
		q, of := kmsg.NewPtrDescribeShareGroupOffsetsRequest(), kmsg.NewDescribeShareGroupOffsetsRequestGroup()
		of.GroupID, of.Topics = g.Group, nil // all of them
		q.Groups = append(q.Groups, of)
		got, ok := coordinate[*kmsg.DescribeShareGroupOffsetsResponse](ctx, s.coordination, g.Group, q)
		if !ok || len(got.Groups) != 1 || got.Groups[0].ErrorCode != 0 {
			return -1, true
		}
		for _, t := range got.Groups[0].Topics {
			for _, p := range t.Partitions {
				if t.Topic == id.Topic && p.Partition == id.Index {
					return record.Offset(p.StartOffset), true
				}
			}
		}
		return -1, false
	}
	q := kmsg.NewPtrOffsetFetchRequest()
	q.Group, q.Topics = g.Group, nil // all of them
	q.SetVersion(7)
	got, ok := coordinate[*kmsg.OffsetFetchResponse](ctx, s.coordination, g.Group, q)
	if !ok || got.ErrorCode != 0 {
		return -1, true
	}
	for _, t := range got.Topics {
		for _, p := range t.Partitions {
			if reads = reads || t.Topic == id.Topic; t.Topic == id.Topic && p.Partition == id.Index {
				return record.Offset(p.Offset), true
			}
		}
	}
	return -1, reads
}

// coordinatedIn is a name that the coordinator of partition index would have to
// do with.
func coordinatedIn(index, partitions int) string {
	for n := 0; ; n++ {
		if name := strconv.Itoa(n); Slot(name, partitions) == index {
			return name
		}
	}
}

// coordinate asks the coordinator of a group, on whichever node it is.
func coordinate[R kmsg.Response](ctx context.Context, c *Coordination, group string, body kmsg.Request) (R, bool) {
	resp, _ := task.Reply(ctx, func(done func(kmsg.Response)) { c.Coordinate(group, body, done) })
	got, ok := resp.(R) // nil if ctx has ended
	return got, ok
}
