package tiering

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/plural"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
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
	since map[place]time.Time
}

func newOutages(interval time.Duration) *outages {
	return &outages{wait: min(max(interval, offlineWaitMin), offlineWaitMax), since: map[place]time.Time{}}
}

// step takes one look at a partition, and reports whether a point goes on without it.
func (o *outages) step(at place, led bool, now time.Time) (offline bool) {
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
func (e *env) silentLeader(answered map[int32]PeerReport) func(partition.ID) bool {
	return func(name partition.ID) bool {
		node, _, led := e.Broker().Leaders.Leader(name)
		_, answers := answered[node]
		return led && !answers
	}
}

func offlineAt(at place, name partition.ID) catalog.Offline {
	return catalog.Offline{Topic: at.Topic, Index: at.Index, Name: name.String()}
}

// offlineCoordinators returns the partitions of one of the coordinators' topics that a point goes on without.
func (p *points) offlineCoordinators(topic string) (list []catalog.Offline) {
	t, exists := p.publisher.view().Topic(topic)
	if !exists {
		return nil
	}
	for index := range int32(len(t.Partitions)) {
		at, name := place{t.ID, index}, partition.ID{Topic: topic, Index: index}
		_, _, inSync, led := p.publisher.Broker().Leaders.Leadership(name)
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

// hasQuorum judges the last known leader by its ISR, nil if that is unknown: one that steps down
// without a successor tells no other node.
func hasQuorum(inSync, replicas []int32) bool {
	return inSync == nil || 2*len(inSync) > len(replicas)
}

// keepOffline completes the new point of next with what last has of the partitions that are offline.
func keepOffline(next, last *catalog.Catalog) {
	point := &next.Point
	point.Offline = slices.Clone(point.Offline)
	earlier := map[place]time.Time{}
	for _, o := range last.Point.Offline {
		earlier[place{o.Topic, o.Index}] = o.Since
	}
	for i, o := range point.Offline {
		since, again := earlier[place{o.Topic, o.Index}]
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

// lacksName is the object of controller.TierKind with the TierStatus.RestorePointLacks of all nodes.
const lacksName = "point-lacks"

// describeOffline names the partitions that a point lacks; "" if there are none.
func describeOffline(list []catalog.Offline) string {
	var names []string
	for _, o := range list {
		names = append(names, o.Name)
	}
	return plural.Some(names, 5)
}

// noteLacks tells all nodes what the point in the store lacks.
func (e *env) noteLacks(ctx context.Context, point catalog.Point) error {
	was, _ := object[string](e.view().Image, lacksName)
	switch lacks := describeOffline(point.Offline); lacks {
	case was:
		return nil
	case "":
		return e.controller().AlterObjects(ctx, remove(lacksName))
	default:
		return e.controller().AlterObjects(ctx, put(lacksName, lacks))
	}
}

// unknownOfOffline says what a restore cannot know of the partitions that its point lacks.
func (r *restorer) unknownOfOffline() (list []string) {
	restored := map[controller.TopicID]bool{}
	for _, t := range r.topics {
		restored[t.ID] = true
	}
	var records, coordinators []catalog.Offline
	for _, o := range r.source.Point.Offline {
		if restored[o.Topic] {
			records = append(records, o)
		} else if controller.InternalTopic(o.TopicName()) {
			coordinators = append(coordinators, o)
		}
	}
	if len(records) > 0 {
		addf(&list, "the restore point lacks %s, which had no leader: records %s may be lost there, although groups and channels count their input as consumed",
			describeOffline(records), offlineSince(records))
	}
	if len(coordinators) > 0 {
		addf(&list, "the restore point lacks %s, which had no leader: group offsets and transactions %s may be lost", describeOffline(coordinators), offlineSince(coordinators))
	}
	return list
}

func offlineSince(list []catalog.Offline) string {
	first := slices.MinFunc(list, func(a, b catalog.Offline) int { return a.Since.Compare(b.Since) })
	if first.Since.IsZero() {
		return "of any age"
	}
	return fmt.Sprintf("from %s on", timestamp(first.Since))
}
