package broker

import (
	"context"
	"math"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

// GroupLag is a group's lag over all partitions in which it has committed an offset.
type GroupLag struct {
	Group   string
	Records int64
	// Since is the timestamp of the oldest unread batch, in ms since the epoch; 0 without one.
	Since int64
}

// lagRefresh is after how many samples a LagSampler drops what it remembers: retention may
// have deleted the batch whose timestamp it knows.
const lagRefresh = 20

// LagSampler measures, again and again, the lag of the groups that a node coordinates. It asks
// only coordinators whose log has grown, and looks up only timestamps of offsets that have
// moved, so on an idle cluster a sample reads nothing but high watermarks. The zero value is
// ready to use, by one goroutine at a time.
type LagSampler struct {
	samples int
	commits commitCache
	times   map[position]int64 // of the first batch from each position on
	byTopic map[string]int64
}

// commitCache has the committed offsets of the groups that a node coordinates, in the topics of image.
type commitCache struct {
	image   *controller.Image
	commits map[int32]coordinatorCommits // by the coordinator's partition
}

// coordinatorCommits are a coordinator's committed offsets, as of its log's high watermark.
type coordinatorCommits struct {
	highWatermark record.Offset
	groups        []groupCommits
}

type groupCommits struct {
	name        string
	coordinator group.Ref
	positions   []position
	done        []int32 // records after each position that a share group has finished
}

type position struct {
	id     partition.ID
	offset int64
}

// Sample returns the lag of each group, in no order. It leaves out a group that has a partition
// without a reachable leader, because a partial sum would look like progress. It blocks.
func (s *LagSampler) Sample(ctx context.Context, b *Broker) []GroupLag {
	image := b.Catalog.Controller().Image()
	if s.samples++; image != s.commits.image || s.samples%lagRefresh == 0 { // a topic may have been recreated
		s.commits, s.times = commitCache{}, nil
	}
	groups := s.commits.read(ctx, b.LagReader, image)

	var all Ends
	asked := map[position]int{}
	for _, g := range groups {
		for _, p := range g.positions {
			q := s.query(p)
			if i, ok := asked[q]; ok {
				all.GapsFrom[i] = min(all.GapsFrom[i], p.offset)
				continue
			}
			asked[q] = len(all.IDs)
			all.IDs, all.From, all.GapsFrom = append(all.IDs, q.id), append(all.From, q.offset), append(all.GapsFrom, p.offset)
		}
	}
	ends := b.LagReader.ends(ctx, all)

	lags := make([]GroupLag, 0, len(groups))
	times := make(map[position]int64, len(s.times))
	s.byTopic = map[string]int64{}
	for _, g := range groups {
		lag, complete := GroupLag{Group: g.name}, true
		for k, p := range g.positions {
			i := asked[s.query(p)]
			complete = complete && ends.Offsets[i] >= 0
			records := ends.Gaps[i].Lag(p.offset, ends.Offsets[i], int64(g.done[k]))
			lag.Records += records
			s.byTopic[p.id.Topic] += records
			if since := max(s.times[p], ends.Times[i]); since > 0 {
				times[p] = since
				if lag.Since == 0 || since < lag.Since {
					lag.Since = since
				}
			}
		}
		if complete {
			lags = append(lags, lag)
		}
	}
	s.times = times
	return lags
}

// ByTopic returns the lag of the latest Sample, summed over the groups of each topic.
func (s *LagSampler) ByTopic() map[string]int64 { return s.byTopic }

// query is what to ask the leader about p. An offset beyond every end spares it the lookup.
func (s *LagSampler) query(p position) position {
	if _, known := s.times[p]; known {
		p.offset = math.MaxInt64
	}
	return p
}

// read returns the groups of the coordinators that lead on this node.
func (s *commitCache) read(ctx context.Context, lr *LagReader, image *controller.Image) (all []groupCommits) {
	if image != s.image {
		*s = commitCache{image: image}
	}
	commits := map[int32]coordinatorCommits{}
	for _, ref := range lr.coordination.Groups() {
		log, err := lr.catalog.Partition(partition.ID{Topic: groupTopic, Index: ref.Index()})
		if err != nil || !log.Leading() {
			continue
		}
		// Read first: a commit that races with the request then shows as growth next time.
		highWatermark := log.HighWatermark()
		c, known := s.commits[ref.Index()]
		if !known || c.highWatermark != highWatermark {
			c = coordinatorCommits{highWatermark: highWatermark}
			if c.groups, known = fetchCommits(ctx, ref, image); !known {
				continue
			}
		}
		commits[ref.Index()], all = c, append(all, c.groups...)
	}
	s.commits = commits
	return all
}

// fetchCommits asks a coordinator for its offsets in the topics that exist.
func fetchCommits(ctx context.Context, ref group.Ref, image *controller.Image) (groups []groupCommits, ok bool) {
	summaries, err := ref.Summaries(ctx)
	for _, g := range summaries {
		c := groupCommits{name: g.ID, coordinator: ref}
		for _, t := range g.Topics {
			_, exists := image.Topic(t.Topic)
			for _, o := range t.Offsets {
				if exists && o.Offset >= 0 {
					c.positions = append(c.positions, position{partition.ID{Topic: t.Topic, Index: o.Partition}, o.Offset})
					c.done = append(c.done, o.Done)
				}
			}
		}
		if len(c.positions) > 0 {
			groups = append(groups, c)
		}
	}
	return groups, err == nil
}

// TimesAt returns the timestamp, in ms since the epoch, of the first batch at or after from[i]
// in each partition; -1 where there is none or no leader answers. It blocks.
func (lr *LagReader) TimesAt(ctx context.Context, ids []partition.ID, from []int64) []int64 {
	return lr.ends(ctx, Ends{IDs: ids, From: from, GapsFrom: from}).Times
}
