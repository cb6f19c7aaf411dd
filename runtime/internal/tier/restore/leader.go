package restore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// Leader does the work of a restore on the partitions that its node leads. It has no state: each call goes by the logs.
type Leader struct{ *Env }

const (
	// parallelRefills is how many partitions of a node download at once, a block each.
	parallelRefills = 8
	// refillsMax keeps a request below the limit of its body.
	refillsMax = 10_000
	// refillTurn is after how long a node answers, although it is not done.
	refillTurn = 20 * time.Second
)

// CheckDeleted fails while this node has logs of the topics.
func (l Leader) CheckDeleted(ids []controller.TopicID) error {
	for _, id := range ids {
		prefix := strings.TrimSuffix(partition.LogName(id, 0), "0")
		if slices.ContainsFunc(l.Disk.Logs(), func(name string) bool { return strings.HasPrefix(name, prefix) }) {
			return errors.New("it still has the logs of the deleted topic")
		}
	}
	return nil
}

// HasWritten reports whether this node has records of a topic, committed or not.
func (l Leader) HasWritten(id controller.TopicID) (written bool) {
	l.Cluster.Replicas().Partitions(func(ref partition.Ref) { written = written || ref.TopicID() == id && ref.LogEnd() > 0 })
	return written
}

// Compare answers those of list that are for this node.
func (l Leader) Compare(list []peer.Comparison) (answers []peer.Compared) {
	for _, q := range list {
		ref, ok := l.Cluster.Leading(q.Topic, q.Index)
		if !ok {
			continue
		}
		c := peer.Compared{Place: q.Place, Start: ref.LogStart(), LocalStart: ref.LocalStart(), End: ref.HighWatermark(), Epoch: ref.LeaderEpoch(), Compacted: ref.Config().Compact}
		c.Refilling = ref.Tier().Head().Refilling
		var errs [4]error
		c.Has, errs[0] = ref.Tier().Has(q.Last)
		c.Reached, errs[1] = ref.Tier().Has(tierstore.BatchID{End: q.Reached})
		c.Last, errs[2] = ref.Tier().LastRecords()
		c.Peak, c.StoredAt = ref.Peak(), ref.Tier().StoredAt(c.Last.End-1)
		errs[3] = tryRetention(&c, ref, q.Lowered)
		c.Dropped, c.Gaps = ref.Tier().Dropped(), localGaps(ref)
		if err := errors.Join(errs[:]...); err != nil {
			l.Log.Warn("cannot compare a partition with the tier", "partition", ref.ID(), "err", err)
			continue
		}
		answers = append(answers, c)
	}
	return answers
}

// tryRetention needs Last.
func tryRetention(c *peer.Compared, ref partition.Ref, lowered map[string]string) (err error) {
	c.RetentionBytes = ref.Config().Retention.Bytes
	head, age := ref.Tier().Head(), ref.Config().Retention.Age
	if !head.Empty() && (age < 0 || !head.OlderThan(time.Now().Add(-age).UnixMilli())) {
		c.UnexpiredEnd = head.End
	}
	if c.Retained, err = ref.Tier().Retained(ref.Config(), time.Now()); err != nil || lowered == nil {
		return err
	}
	config, err := partition.ParseConfig(lowered)
	if err != nil {
		return err
	}
	start, err := ref.Tier().Retained(config, time.Now())
	c.WouldExpire = min(start, c.Last.End) > c.Retained
	return err
}

// localGaps returns the value of peer.Compared.Gaps.
func localGaps(ref partition.Ref) []tierstore.Range {
	if ref.Tier().Lost() {
		return nil
	}
	gaps := []tierstore.Range{}
	for _, g := range ref.Gaps(ref.LocalStart(), time.Time{}) {
		gaps = append(gaps, tierstore.Range{First: record.Offset(g.From), End: record.Offset(g.To)})
	}
	return gaps
}

// Refill does one turn of those of list that are for this node.
func (l Leader) Refill(ctx context.Context, list []peer.Refill, sources []tierstore.IncarnationID) (results []peer.Refilled) {
	var mu sync.Mutex
	var all task.Group
	slots, until := semaphore.NewWeighted(parallelRefills), time.Now().Add(refillTurn)
	for _, job := range list {
		ref, ok := l.Cluster.Leading(job.Topic, job.Index)
		if !ok || !l.Cluster.View().Restoring(job.Topic) || time.Now().After(until) || slots.Acquire(ctx, 1) != nil {
			continue
		}
		all.Start(func() {
			defer slots.Release(1)
			r := refiller{Refill: job, env: l.Env, log: partition.MirrorRef{Ref: ref, Epoch: ref.LeaderEpoch()}, sources: sources, until: until}
			end, err := r.run(ctx)
			result := peer.Refilled{Place: job.Place, End: end, Problem: r.problem, Replaced: r.replaced}
			if err != nil {
				result.Failure = err.Error()
			}
			mu.Lock()
			defer mu.Unlock()
			results = append(results, result)
		})
	}
	all.Wait()
	return results
}

// RefillLost does one turn of the refill of a partition that has lost all its replicas.
// unrefilled is what the turns so far could not read.
func (l Leader) RefillLost(ctx context.Context, v *metadata.View, log partition.MirrorRef, unrefilled *string) error {
	in, sources := v.State.Current().ID, catalog.IDsOf(v.State.Incarnations)
	t := &topicPlan{stored: true}
	p := &partitionPlan{Place: peer.Place{Topic: log.TopicID(), Index: log.ID().Index}}
	here, ok := v.TopicByID(p.Topic)
	if !ok {
		return partition.ErrInterrupted
	}
	t.TopicSpec, p.row = here.Spec(), tierapi.RestoredPartition{Topic: here.Name, Partition: p.Index}
	var s source
	var err error
	if v.State.Published { // the catalog also tells an empty backup from a volume that is not mounted
		s.Stored, err = l.Catalogs.Get(ctx, in)
	}
	if err == nil {
		sources = s.holders(p.Place, sources)
		err = p.find(ctx, l.Tier, t, sources)
	}
	if err != nil {
		return err
	}
	s.describe(t, p)
	p.first = v.FirstOffset(p.Topic, p.Index)
	unseen := time.Since(cmp.Or(p.offlineSince, s.Point.At, p.newest().Written, time.Now()))
	offsets := OffsetGap(t.Name, unseen, p.peak(), max(p.point.Peak, p.newest().Peak) > 0)
	t.plan(p, gaps{offsets: offsets, terms: int32(lineage.TermGap(0))}, true, true) // each turn must ask for the same epoch
	start, err := log.Tier().Repaired().DiscardedStart()
	if err != nil {
		return err
	}
	p.refill.Start = max(p.refill.Start, start) // records that were deleted since the last point stay so

	r := refiller{Refill: *p.refill, env: l.Env, log: log, sources: sources, until: time.Now().Add(refillTurn)}
	err = r.fill(ctx)
	*unrefilled = peer.Refilled{Problem: cmp.Or(r.problem, p.backup.Problem), Replaced: r.replaced}.AddTo(*unrefilled)
	if errors.Is(err, errTurnOver) {
		return nil
	}
	if err == nil && *unrefilled != "" { // the missing files may be put back, so the next upload must not replace the rest
		err = l.Guard.Fork(ctx, in, metadata.RecordsOf(t.Name, in))
	}
	p.row.Problem = cmp.Or(*unrefilled, p.row.Problem)
	if err == nil && !isWhole(p.row) {
		err = l.Cluster.Controller().AlterObjects(ctx, metadata.Put(metadata.RefilledName, tierapi.TierRestored{Finished: time.Now().UTC(), Partitions: []tierapi.RestoredPartition{p.row}}))
	}
	if err == nil {
		err = r.log.EndRefill(ctx)
	}
	if err != nil {
		return err
	}
	l.Log.Error("the partition had lost its log, and is refilled from the tier; any records from end on were not uploaded, and are lost",
		"partition", log.ID(), "start", p.row.Start, "end", p.row.End, "next", log.HighWatermark(), "lost_at_least", p.row.NotUploaded, "problem", p.row.Problem)
	return nil
}
