package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// standing is how the cluster's copy of a partition relates to the store's.
type standing int

const (
	absent     standing = iota // the cluster has none, or one that this restore is filling
	equal                      // each has the other's last records
	ahead                      // the cluster has more
	behind                     // the store has more
	diverged                   // each has records that the other lacks
	leaderless                 // no leader has answered
)

func standingOf(hasStores, storeHasOurs bool) standing {
	switch {
	case hasStores && storeHasOurs:
		return equal
	case hasStores:
		return ahead
	case storeHasOurs:
		return behind
	}
	return diverged
}

// partitionPlan is what both sides have of a partition, and what a restore does with it.
type partitionPlan struct {
	peer.Place
	tier, backup tierstore.Recoverable
	// point is its part of the restore point, and reached how far it is known to have had records.
	point   catalog.Range
	reached record.Offset
	// newerThanPoint says that it was empty at the restore point, or did not exist yet.
	newerThanPoint bool
	// offlineSince is when the store last had all of it, if the restore point lacks it.
	offlineSince time.Time
	// highest is the last log end that the source has told of.
	highest record.Offset
	// first is its controller.Image.FirstOffset, which the store may not have reached.
	first record.Offset
	// endKnown says that the source gave out no offset from lastEnd on, so that no gap is needed.
	endKnown bool
	saved    partition.SavedState

	standing standing
	local    peer.Compared
	// trimmed has the offsets of users' records that the cluster has and the source has deleted.
	trimmed tierstore.Span
	// lowered has the source's retentionConfigs, if they keep less than the cluster's.
	lowered map[string]string

	refill *peer.Refill // nil: it is left as it is
	row    tierapi.RestoredPartition
}

// newest is the copy in the store that reaches further.
func (p *partitionPlan) newest() *tierstore.Recoverable {
	if p.backup.Next > p.tier.Next {
		return &p.backup
	}
	return &p.tier
}

// start is the first offset of the store's copy.
func (p *partitionPlan) start() record.Offset {
	first := p.newest().First
	if p.tier.Bytes > 0 {
		first = p.tier.First
	}
	return max(first, p.point.Start)
}

func (p *partitionPlan) lacks() bool { return p.standing == behind || p.standing == absent }

// inPlace reports whether a log that is behind can get the rest by a new Head. Batches cannot be
// appended: it has a gap by now, or may have missed tombstones.
func (p *partitionPlan) inPlace() bool {
	return p.backup.Next <= p.tier.Next && p.local.LocalStart <= p.tier.Next
}

// topicAction is what a restore does with a topic.
type topicAction int

const (
	create  topicAction = iota
	keep                // but its partitions may continue from the tier
	replace             // delete the cluster's, of which the store has everything, and create it
	leave               // it is not restored
)

type topicPlan struct {
	controller.TopicSpec
	deleted *controller.DeletedTopic // nil unless the source had deleted it
	// stored says that the source uploaded its records, and mirror that a link goes on copying it.
	stored, mirror bool
	// unlisted says that only the cluster has it. The source may have written to it since its last records here.
	unlisted bool
	// shrunk says that the source has removed partitions which the cluster still has.
	shrunk bool
	// laxer has the cluster's retentionConfigs that keep more than the source's.
	laxer      map[string]string
	action     topicAction
	partitions []*partitionPlan
}

func (t *topicPlan) addPartitions(is standing) {
	for index := range t.Partitions {
		t.partitions = append(t.partitions, &partitionPlan{Place: peer.Place{Topic: t.ID, Index: index}, standing: is, row: tierapi.RestoredPartition{Topic: t.Name, Partition: index}})
	}
}

// reconcile decides on a topic that both sides have. It returns why neither copy has everything, or "".
func (t *topicPlan) reconcile() (conflict string) {
	var needsAll, hasMore *partitionPlan
	for _, p := range t.partitions {
		switch {
		case p.standing == diverged:
			needsAll, hasMore = p, p
		case p.standing == behind && !p.inPlace():
			needsAll = cmp.Or(needsAll, p)
		case p.standing == ahead, p.standing == leaderless:
			hasMore = cmp.Or(hasMore, p)
		}
	}
	t.action = keep
	damaged := slices.IndexFunc(t.partitions, func(p *partitionPlan) bool { return p.row.Problem != "" })
	switch {
	case t.shrunk && hasMore == nil && damaged < 0:
		t.action = replace
	case needsAll == nil:
	case hasMore != nil && hasMore.standing == leaderless:
		return fmt.Sprintf("the tier has newer records of %s-%d, and %[1]s-%[3]d has no leader", t.Name, needsAll.Index, hasMore.Index)
	case hasMore != nil:
		return fmt.Sprintf("only the tier has the records of %s-%d up to offset %d, and only this cluster those of %[1]s-%[4]d up to offset %d",
			t.Name, needsAll.Index, needsAll.newest().End-1, hasMore.Index, hasMore.local.Last.End-1)
	case damaged >= 0:
		return fmt.Sprintf("the tier has newer records of %s, but is damaged: %s", t.Name, t.partitions[damaged].row.Problem)
	default:
		t.action = replace
	}
	return ""
}

// plan decides what the leader of p does, and fills in its row of the report. newer says that the
// source's log starts apply, and exact that no records were acknowledged after those in the store.
func (t *topicPlan) plan(p *partitionPlan, g gaps, newer, exact bool) {
	store := p.newest()
	job := peer.Refill{Place: p.Place, Mirror: t.mirror}
	job.Epoch = max(int32(p.tier.Term), int32(p.backup.Term), p.point.Epoch, p.local.Epoch) + g.terms
	p.row.Bytes, p.row.MaxTime = p.tier.Bytes+p.backup.Bytes, max(p.tier.MaxTime, p.backup.MaxTime)
	start, end, has := p.start(), store.End, store.Next
	switch kept := t.action == keep && p.standing != absent; {
	case t.action == leave:
		return
	case !kept || p.standing == behind && p.inPlace():
		job.Start, job.Tiered, job.TierEnd, job.End = start, t.Tiered(), p.tier.Next, store.Next
		job.SavedState, job.Peak = p.saved, p.peak()
		if p.isTrimmed() && !t.Tiered() {
			job.Start, job.StagedEnd, job.Hole = p.trimmed.First, start, p.trimmed.End < start
			start = job.Start
		}
		// Positions that are newer than the point may count work as done whose results are lost.
		switch {
		case exact || inventory.RoleOf(t.Name) != inventory.Positions:
		case p.newerThanPoint && !t.Tiered(): // its channel accepts a gap only if the log starts at 0
			job.Start, job.End, start, end = 0, 0, 0, 0
		case p.point.End > 0 && store.First <= p.point.Start:
			job.End = min(job.End, p.point.End)
			end = min(end, job.End)
		}
		p.refill = &job
	case p.standing == leaderless:
		p.row.Problem = "it has no leader, so it was not compared with the tier"
		return
	default:
		if p.isTrimmed() { // what only the tier had is gone
			start = min(start, p.local.LocalStart)
		}
		if p.isTrimmed() && p.trimmed.End < p.start() { // the source has given out later offsets
			p.refill, end = &job, p.trimmed.End
		}
		if newer && p.standing == equal && t.stored && start > p.local.Start {
			job.Start = start
		}
		start = max(p.local.Start, job.Start)
		if p.standing == behind || p.standing == diverged {
			p.row.Problem = fmt.Sprintf("the tier has other records, up to offset %d, which are not restored", end-1)
			end = 0
		}
		end = max(end, p.local.Last.End)
		if has = max(has, end); p.local.Reached {
			has = max(has, p.reached)
		}
		// The gap after backup files does not allow for what the source has told of since.
		tooNarrow := g.whole && p.reached > has && p.local.End < g.next(p)
		if (g.everywhere || tooNarrow) && !t.mirror || job.Start > 0 {
			p.refill = &job
		}
	}
	if has == 0 && !t.mirror { // no record was lost in the leading gap
		has = p.first
		if p.reached > has {
			end = has
			start = max(start, has)
		}
	}
	p.row.Start, p.row.End = int64(start), int64(max(start, end))
	if !t.mirror { // its source still has the rest
		p.row.NotUploaded = int64(max(p.reached-max(has, p.start()), 0))
		job.Next = g.next(p)
	}
	job.Next = max(job.Next, job.End, job.Start)
	if p.refill != nil {
		p.row.Gap = int64(max(job.Next-max(p.lastEnd(), end), 0))
	} else if g.whole && !t.mirror { // the restore of its backup file has made one
		p.row.Gap = int64(max(p.local.End-max(p.lastEnd(), end), 0))
	}
}

// find looks for the store's copies of p.
func (p *partitionPlan) find(ctx context.Context, store *tierstore.Tier, t *topicPlan, sources []tierstore.IncarnationID) (err error) {
	if t.Tiered() {
		p.tier, err = store.Find(ctx, p.In(t.Name, false), sources)
	}
	if t.stored && err == nil {
		p.backup, err = store.Find(ctx, p.In(t.Name, true), sources)
	}
	if p.tier.Found() && p.backup.Next <= p.tier.Next {
		p.backup = tierstore.Recoverable{}
	}
	return err
}

func (p *partitionPlan) compare(ctx context.Context, newer bool) (err error) {
	if p.local.Refilling {
		p.standing = absent
		return nil
	}
	store, ours := p.newest(), p.local.Last
	// Retention on an old copy may have deleted all up to the end of its gap, beyond records that it never had.
	hasStores := p.local.Has && (!newer || ours.End > 0 || p.local.Start < store.End || p.start() >= store.End)
	dropped, err := p.backup.HasAny(ctx, p.local.Dropped, max(p.local.LocalStart, p.tier.Next))
	if err != nil {
		return err
	}
	hasStores = hasStores && !dropped
	hasOurs := ours.End <= store.Next
	if !hasStores && hasOurs {
		if ours.End <= p.tier.Next {
			store = &p.tier
		}
		if hasOurs, err = store.Has(ctx, ours, p.local.Compacted); p.row.Problem != "" {
			err = nil
		}
	}
	p.standing = standingOf(hasStores, hasOurs)
	return err
}

// describeDeleted adds what the replicas of a deleted topic have reported.
func (p *partitionPlan) describeDeleted(d *controller.DeletedTopic, generation string) {
	if d == nil || int(p.Index) >= len(d.Logs) {
		return
	}
	log := d.Logs[p.Index]
	p.reached, p.highest = max(p.reached, log.End), max(p.highest, log.Next)
	// An earlier generation may have brought it back, and written to it, after its last catalog.
	p.endKnown = d.EndKnown(p.Index) && d.UploadIn == generation
	p.point.Epoch = max(p.point.Epoch, int32(log.Term))
	p.point.Start = max(p.point.Start, log.Start)
}

// endsKnown reports whether it is known where each log of a deleted topic has ended.
func endsKnown(d controller.DeletedTopic) bool {
	for index := range d.Partitions {
		if !d.EndKnown(index) {
			return false
		}
	}
	return true
}
