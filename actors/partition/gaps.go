package partition

import (
	"context"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition/internal/tierstate"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

var gapsKey = stateKey{persistence.KeyTimes, 'g'}

func (c *core) encodeGaps() []byte { return c.index.Load().AppendGaps(nil) }

// restoreGaps completes an index that was decoded, of a log that is committed up to hw.
func (c *core) restoreGaps(index *partitionlog.Index, hw record.Offset) error {
	stored, _, err := c.log.Get(gapsKey.in(c.log))
	if err == nil {
		index.LoadGaps(c.log, stored, hw)
	}
	return err
}

// lastGapEnd implements producers.Checker.LastGapEnd.
func (c *core) lastGapEnd() (end record.Offset) {
	for _, g := range c.index.Load().Gaps().Gaps {
		end = record.Offset(g.To)
	}
	for _, next := range c.log.Repaired {
		end = max(end, next)
	}
	return end
}

// Gaps returns the offset gaps between from and the high watermark. It answers from memory, except that
// it has to learn those in the tier once. It waits for that until the deadline, and else leaves them out.
func (r Ref) Gaps(from record.Offset, deadline time.Time) offsetgap.List {
	return r.track(from, deadline).Gaps
}

// GapsWithLastMarkers is Gaps, and takes the transaction markers after the last record for one.
func (r Ref) GapsWithLastMarkers(from record.Offset, deadline time.Time) offsetgap.List {
	t := r.track(from, deadline)
	return t.Gaps.With(offsetgap.Gap{From: t.RecordsEnd, To: t.Next})
}

func (r Ref) track(from record.Offset, deadline time.Time) offsetgap.Tracker {
	p, hw := r.p, r.HighWatermark()
	log := p.log.Load()
	if from >= hw || log == nil || p.tier.AwaitsTier() {
		return offsetgap.Tracker{}
	}
	t := p.index.Load().Gaps()
	if c := p.config.Load(); c.Compact || !c.Delete { // a mirror may not compact yet
		t.Gaps = slices.DeleteFunc(slices.Clone(t.Gaps), r.compactedAway)
	}
	for first, next := range log.Voids { // a repair leaves the index as it is
		t.Gaps = t.Gaps.With(offsetgap.Gap{From: int64(first), To: int64(next)})
	}
	// A log that continues from the tier has a gap in the place of the tier's records, until it is trimmed.
	head, local := p.tier.Head(), r.LocalStart()
	if head.Resumes() {
		local = max(local, head.End)
	}
	t.Clip(local, hw)
	from = max(from, r.LogStart())
	if from < local {
		t.Prepend(r.trackTier(head, local, deadline))
	}
	for _, hidden := range p.hiddenRanges() {
		t.Gaps = t.Gaps.With(offsetgap.Gap{From: int64(hidden.From), To: int64(hidden.To)})
	}
	t.Clip(from, hw)
	return t
}

// compactedAway reports that a gap of a compacted log shows no sign of a recovery. Only copies have
// gaps where compaction has dropped batches, and all replicas should count alike.
func (r Ref) compactedAway(g offsetgap.Gap) bool {
	before, after := r.EpochAt(record.Offset(g.From-1)), r.EpochAt(record.Offset(g.To))
	uncleanElection := after != before && g.To-g.From >= tierstate.LossGap/2
	return g.To < int64(r.HighWatermark()) && !lineage.Branched(before, after) && !uncleanElection
}

// tierGaps are the gaps of the tier up to some offset. They hold for the heads of one term: a log
// continues from another tier only in a later one.
type tierGaps struct {
	offsetgap.Tracker
	term uint32
}

// trackTier returns the gaps of the tier, at least those below to if the tier answers in time.
func (r Ref) trackTier(head tierstore.Head, to record.Offset, deadline time.Time) offsetgap.Tracker {
	known := tierGaps{term: head.Term}
	if last := r.p.tierGaps.Load(); last != nil && last.term == head.Term {
		known = *last
	}
	if r.p.Tier == nil || head.Empty() || known.Next >= int64(min(to, head.End)) {
		return known.Tracker
	}
	ctx, cancel := context.WithDeadline(r.p.life, deadline)
	defer cancel()
	// A load that has begun goes on, and the next call finds its result in the cache.
	known.Tracker, _ = r.p.Tier.Reader(ctx, r.Tier().Partition(), head, nil).TrackGaps(known.Tracker)
	r.p.tierGaps.Store(&known)
	return known.Tracker
}
