package kafkaadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
)

// Lags are groups with their lag in each partition.
type Lags struct {
	Groups     []Group
	Leaderless []string // TOPIC:PARTITION, where the lag is unknown
	GapsErr    error    // if set, the lags may count offsets without records
}

// MeasureGroups describes the groups named with their lag, share and streams groups only with
// anyType. What cannot be told is in the error, and hides nothing else.
func MeasureGroups(ctx context.Context, cl *kgo.Client, names []string, anyType bool) (lags Lags, err error) {
	c := kadm.NewClient(cl)
	described, failed := DescribeGroups(ctx, cl, names, anyType)
	var topics []string
	lags.Groups, topics = fetchOffsets(ctx, c, described, failed)
	if len(topics) == 0 {
		return lags, GroupErrors(failed)
	}
	starts, startsErr := c.ListStartOffsets(ctx, topics...)
	ends, endsErr := c.ListEndOffsets(ctx, topics...)
	switch {
	case !Leaderless(startsErr):
		err = requestError("list offsets", startsErr)
	case !Leaderless(endsErr):
		err = requestError("list offsets", endsErr)
	case cmp.Or(startsErr, endsErr) != nil:
		ends, lags.Leaderless, err = withLeaderless(ctx, c, ends, topics)
	}
	gaps, gapsErr := gapquery.All(ctx, cl, ends)
	lags.GapsErr = requestError("list offset gaps", gapsErr)
	for i := range lags.Groups {
		lags.Groups[i].measure(Bounds{Starts: starts, Ends: ends, Gaps: gaps})
	}
	return lags, errors.Join(GroupErrors(failed), err)
}

// withLeaderless adds the partitions to a list of ends that are not in it for want of
// a leader, and names them.
func withLeaderless(ctx context.Context, c *kadm.Client, ends kadm.ListedOffsets, topics []string) (kadm.ListedOffsets, []string, error) {
	details, err := c.ListTopics(ctx, topics...)
	if err != nil {
		return ends, nil, requestError("list topics", err)
	}
	all, without := kadm.ListedOffsets{}, []string(nil)
	for _, t := range details.Sorted() {
		all[t.Topic] = map[int32]kadm.ListedOffset{}
		maps.Copy(all[t.Topic], ends[t.Topic])
		for _, p := range t.Partitions.Sorted() {
			if _, told := ends.Lookup(t.Topic, p.Partition); !told {
				all[t.Topic][p.Partition] = kadm.ListedOffset{Err: kerr.LeaderNotAvailable}
				without = append(without, fmt.Sprintf("%s:%d", t.Topic, p.Partition))
			}
		}
	}
	return all, without, nil
}

// fetchOffsets returns the groups with their committed offsets, and the topics whose start
// and end offsets measure needs. A group whose offsets cannot be fetched goes to failed.
func fetchOffsets(ctx context.Context, c *kadm.Client, described []Group, failed map[string]error) ([]Group, []string) {
	var consumers []string
	for _, g := range described {
		if g.Type != "share" {
			consumers = append(consumers, g.Name)
		}
	}
	committed := c.FetchManyOffsets(ctx, consumers...)
	rows, topics := []Group{}, kadm.TopicsSet{}
	for _, g := range described {
		err := committed[g.Name].Err
		g.committed = committed[g.Name].Fetched
		if g.Type == "share" {
			err = g.begins(ctx, c)
		}
		if err != nil {
			failed[g.Name] = err
			continue
		}
		topics.MergeTopics(g.places().Topics())
		rows = append(rows, g)
	}
	return rows, topics.Topics()
}

// begins asks where a share group begins in its partitions, and for its lag.
func (g *Group) begins(ctx context.Context, c *kadm.Client) error {
	described, err := c.DescribeShareGroupOffsets(ctx, g.Name)
	if err != nil {
		return err
	}
	g.told, g.committed = described[g.Name].Offsets, kadm.OffsetResponses{}
	g.told.Each(func(o kadm.ShareOffset) {
		g.committed.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.StartOffset}, Err: o.Err})
	})
	return described[g.Name].Err
}

// places are the partitions that the group has or has committed, and the topics
// that its members want.
func (g *Group) places() kadm.TopicsSet {
	all := g.committed.Partitions()
	for _, m := range g.Members {
		all.MergeTopics(m.topics)
		for topic, partitions := range m.Assigned {
			all.Add(topic, partitions...)
		}
	}
	return all
}

// measure sets the lag of each partition of the group's topics, and the total. Without a
// committed offset it counts from the start of the partition.
func (g *Group) measure(b Bounds) {
	places := g.places()
	for topic := range places {
		for p := range b.Ends[topic] {
			if p >= 0 { // -1 stands for a topic that is not there
				places.Add(topic, p)
			}
		}
	}
	for _, t := range places.Sorted() {
		for _, p := range t.Partitions {
			row := g.at(t.Topic, p, b)
			g.Total += max(row.Lag, 0)
			g.LagUnknown = g.LagUnknown || row.Lag < 0
			g.Lag = append(g.Lag, row)
		}
	}
}

func (g *Group) at(topic string, p int32, b Bounds) PartitionLag {
	row := PartitionLag{Topic: topic, Partition: p, Committed: -1, End: -1, Lag: -1, LeaderEpoch: -1}
	committed, ok := g.committed.Lookup(topic, p)
	if ok {
		row.Committed, row.LeaderEpoch = committed.At, committed.LeaderEpoch
	}
	end, listed := b.Ends.Lookup(topic, p)
	if !listed {
		end.Err = cmp.Or(b.Ends[topic][-1].Err, errors.New("log end offset unknown"))
	}
	if err := cmp.Or(committed.Err, end.Err); err != nil {
		row.Error = err.Error()
	} else {
		row.End = end.Offset
		from := row.Committed
		if start, ok := b.Starts.Lookup(topic, p); ok && from < 0 {
			from = start.Offset
		}
		row.Lag = b.Gaps[topic][p].Count(max(from, 0), end.Offset)
	}
	if g.Type == "share" { // what is done behind the start only the broker knows; members share partitions
		row.Lag = -1
		if o, ok := g.told.Lookup(topic, p); ok {
			row.Lag = o.Lag
		}
		return row
	}
	for _, m := range g.Members {
		if slices.Contains(m.Assigned[topic], p) {
			row.Member, row.Host, row.Client = m.ID, m.Host, m.Client
		}
	}
	return row
}
