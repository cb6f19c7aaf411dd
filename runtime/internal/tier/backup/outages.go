package backup

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
)

// A restore point waits for a partition without a leader for one --tier-interval, within these limits, and
// then goes on without it. An election or a restart should end sooner: a point without a partition may count
// input as consumed whose results only that partition has.
const offlineWaitMin, offlineWaitMax = 10 * time.Second, time.Minute

// outages knows since when partitions have been offline. It outlives the rounds, so
// that only one of them waits. It is safe for concurrent use.
type outages struct {
	wait time.Duration

	mu    sync.Mutex
	since map[peer.Place]time.Time
}

func newOutages(interval time.Duration) *outages {
	return &outages{wait: min(max(interval, offlineWaitMin), offlineWaitMax), since: map[peer.Place]time.Time{}}
}

// step takes one look at a partition, and reports whether a point goes on without it.
func (o *outages) step(at peer.Place, led bool, now time.Time) (offline bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	since, known := o.since[at]
	switch {
	case led:
		delete(o.since, at)
	case !known:
		o.since[at] = now
	default:
		offline = now.Sub(since) >= o.wait
	}
	return offline
}

// silentLeader tells the partitions that have a leader on a node that is not among those that answered.
// They take records, unlike one that an answering leader leaves out because it waits for the tier.
func (e *Env) silentLeader(answered map[int32]peer.Report) func(partition.ID) bool {
	return func(name partition.ID) bool {
		node, _, led := e.Leaders().Leader(name)
		_, answers := answered[node]
		return led && !answers
	}
}

func offlineAt(at peer.Place, name partition.ID) catalog.Offline {
	return catalog.Offline{Topic: at.Topic, Index: at.Index, Name: name.String()}
}

// offlineCoordinators returns the partitions of one of the coordinators' topics that a point goes on without.
func (p *points) offlineCoordinators(topic string) (list []catalog.Offline) {
	t, exists := p.publisher.Cluster.View().Topic(topic)
	if !exists {
		return nil
	}
	for index := range int32(len(t.Partitions)) {
		at, name := peer.Place{Topic: t.ID, Index: index}, partition.ID{Topic: topic, Index: index}
		_, _, inSync, led := p.publisher.Leaders().Leadership(name)
		if p.outages.step(at, led && hasQuorum(inSync, t.Partitions[index].Replicas), time.Now()) {
			list = append(list, offlineAt(at, name))
		}
	}
	return list
}

// offlineIndexes returns the partitions of topic in list.
func offlineIndexes(list []catalog.Offline, topic string) (indexes []int32) {
	for _, o := range list {
		if o.TopicName() == topic {
			indexes = append(indexes, o.Index)
		}
	}
	return indexes
}

// hasQuorum decides from the ISR of the last known leader, nil if that is unknown: its ISR shrinks
// seconds before it steps down and says so.
func hasQuorum(inSync, replicas []int32) bool {
	return inSync == nil || 2*len(inSync) > len(replicas)
}

// keepOffline completes the new point of next with what last has of the partitions that are offline.
func keepOffline(next, last *catalog.Catalog) {
	point := &next.Point
	point.Offline = slices.Clone(point.Offline)
	earlier := map[peer.Place]time.Time{}
	for _, o := range last.Point.Offline {
		earlier[peer.Place{Topic: o.Topic, Index: o.Index}] = o.Since
	}
	for i, o := range point.Offline {
		since, again := earlier[peer.Place{Topic: o.Topic, Index: o.Index}]
		if !again && last.Backup == next.Backup {
			since = last.Point.At
		}
		point.Offline[i].Since = since
		if _, listed := point.Range(o.Topic, o.Index); listed {
			point.Topics[o.Topic][o.Index], _ = last.Point.Range(o.Topic, o.Index)
		}
	}
	if point.Lacks(coordinated.OffsetsTopic) {
		next.Groups = withUnlisted(next.Groups, last.Groups)
	}
	if point.Lacks(coordinated.TransactionsTopic) {
		point.TransactionalIDs = slices.Compact(slices.Sorted(slices.Values(slices.Concat(point.TransactionalIDs, last.Point.TransactionalIDs))))
	}
}

// withUnlisted adds to listed the earlier groups that it lacks: their coordinator may be offline.
func withUnlisted(listed, earlier []catalog.Group) []catalog.Group {
	has := map[string]bool{}
	for _, g := range listed {
		has[g.Name] = true
	}
	return slices.Concat(listed, slices.DeleteFunc(slices.Clone(earlier), func(g catalog.Group) bool { return has[g.Name] }))
}

// noteLacks tells all nodes what the point in the store lacks.
func (e *Env) noteLacks(ctx context.Context, point catalog.Point) error {
	was, _ := metadata.Object[string](e.Cluster.View().Image, metadata.LacksName)
	switch lacks := catalog.DescribeOffline(point.Offline); lacks {
	case was:
		return nil
	case "":
		return e.Cluster.Controller().AlterObjects(ctx, metadata.Remove(metadata.LacksName))
	default:
		return e.Cluster.Controller().AlterObjects(ctx, metadata.Put(metadata.LacksName, lacks))
	}
}
