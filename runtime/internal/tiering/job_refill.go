package tiering

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/lineage"
)

var errLogLost = errors.New("it has lost its log, and is offline until it is refilled from the tier")

// tryRefill keeps the cluster unhealthy for as long as the refill takes.
func (j *job) tryRefill(v *view) {
	j.upkeep.work.Blocked(cmp.Or(j.upkeep.err(), errLogLost))
	err := j.refillLost(v)
	if err != nil {
		err = fmt.Errorf("%w: %w. If the store is gone for good, change it or delete the topic (docs/operate/recover.md#replace-a-lost-disk)", errLogLost, err)
	}
	j.conclude(&j.upkeep, v.state.current().ID, err)
}

// refillLost does one turn of the refill of a partition that has lost all its replicas.
func (j *job) refillLost(v *view) error {
	in, sources := v.state.current().ID, idsOf(v.state.Incarnations)
	t := &topicPlan{stored: true}
	p := &partitionPlan{place: place{j.ref.TopicID(), j.ref.ID().Index}}
	here, ok := v.TopicByID(p.Topic)
	if !ok {
		return partition.ErrInterrupted
	}
	t.TopicSpec, p.row = here.Spec(), RestoredPartition{Topic: here.Name, Partition: p.Index}
	var s source
	var err error
	if v.state.Published { // the catalog also tells an empty backup from a volume that is not mounted
		s.Stored, err = j.u.catalogs.Get(j.ctx, in)
	}
	if err == nil {
		sources = s.holders(p.place, sources)
		err = p.find(j.ctx, j.u.tier, t, sources)
	}
	if err != nil {
		return err
	}
	s.describe(t, p)
	p.first = v.FirstOffset(p.Topic, p.Index)
	unseen := time.Since(cmp.Or(p.offlineSince, s.Point.At, p.newest().Written, time.Now()))
	offsets := offsetGap(t.Name, unseen, p.peak(), max(p.point.Peak, p.newest().Peak) > 0)
	t.plan(p, gaps{offsets: offsets, terms: int32(lineage.TermGap(0))}, true, true) // each turn must ask for the same epoch
	start, err := j.log.Repaired().DiscardedStart()
	if err != nil {
		return err
	}
	p.refill.Start = max(p.refill.Start, start) // records that were deleted since the last point stay so

	r := refiller{refill: *p.refill, env: j.u.env, log: partition.MirrorRef{Ref: j.ref, Epoch: j.epoch}, sources: sources, until: time.Now().Add(refillTurn)}
	err = r.fill(j.ctx)
	j.unrefilled = refilled{Problem: cmp.Or(r.problem, p.backup.Problem), Replaced: r.replaced}.addTo(j.unrefilled)
	if errors.Is(err, errTurnOver) {
		return nil
	}
	if err == nil && j.unrefilled != "" { // the missing files may be put back, so the next upload must not replace the rest
		err = j.u.fork(j.ctx, in, recordsOf(t.Name, in))
	}
	p.row.Problem = cmp.Or(j.unrefilled, p.row.Problem)
	if err == nil && !p.row.whole() {
		err = j.u.controller().AlterObjects(j.ctx, put(refilledName, TierRestored{Finished: time.Now().UTC(), Partitions: []RestoredPartition{p.row}}))
	}
	if err == nil {
		err = r.log.EndRefill(j.ctx)
	}
	if err != nil {
		return err
	}
	j.u.Log.Error("the partition had lost its log, and is refilled from the tier; any records from end on were not uploaded, and are lost",
		"partition", j.ref.ID(), "start", p.row.Start, "end", p.row.End, "next", j.ref.HighWatermark(), "lost_at_least", p.row.NotUploaded, "problem", p.row.Problem)
	return nil
}

// describeRefill warns of what the last incomplete refill has lost, for the grace period.
func describeRefill(status *TierStatus, last TierRestored, grace time.Duration, now time.Time) {
	if until := last.Finished.Add(grace); now.Before(until) {
		for _, loss := range last.Losses() {
			status.warn("after a refill from the tier, %s; the nodes' logs name any other partitions, and this warning ends at %s", loss, timestamp(until))
		}
	}
}
