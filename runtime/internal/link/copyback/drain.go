package copyback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/settings"
)

// shiftGroupsMax bounds the group offsets of one partition's Shift.
const shiftGroupsMax = 4

// drainPatience is how long a rollback retries a partition: enough for a broker to restart.
const drainPatience = time.Minute

// drained is the outcome of Drain.
type drained struct {
	Records, Groups int
	// These are by topic.
	Failed map[string]error
	Shifts map[string][]topiccopy.Shift
}

// backDrain is one operation's use of the copier. A topic is either among mirrors, or has failed.
type backDrain struct {
	*copyBack
	mirrors  []mirror.Topic
	failed   map[string]error
	request  linkapi.LinkRequest
	patience time.Duration
}

func newBackDrain(s *session.Session, state *State, mirrors []mirror.Topic, q linkapi.LinkRequest, patience time.Duration) *backDrain {
	return &backDrain{newCopyBack(s, state, Options{Force: q.Force}), slices.Clone(mirrors), map[string]error{}, q, patience}
}

// Drain brings the source up to the ends of frozen topics, and commits their groups' offsets
// there. With Force it appends after records that other producers have written to the source.
func Drain(ctx context.Context, s *session.Session, state *State, mirrors []mirror.Topic, ends map[partition.ID]session.ReplicaReport, q linkapi.LinkRequest) drained {
	state.interruptStep()
	d := newBackDrain(s, state, mirrors, q, drainPatience)
	defer d.Release()
	d.check(ctx)
	_, _ = d.trackGroups(ctx, d.mirrors) // it only speeds up their translation
	d.repeat(ctx, d.copy, func(id partition.ID, p Progress) bool { return p.Local >= ends[id].End && !p.Suspect })
	groups := d.finishGroups(ctx)
	result := drained{Groups: groups.groups, Failed: d.failed, Shifts: map[string][]topiccopy.Shift{}}
	d.Save(ctx)
	for _, m := range d.mirrors {
		noteDifferences(&s.Findings, s.Node, m, d.Progress)
		result.Shifts[m.Topic] = shifts(m, d.Progress, groups.translated)
	}
	d.anchor(ctx, result.Shifts)
	var settled []controller.Object // late writes are where the clients are now
	for _, id := range mirror.PartitionsOf(d.mirrors...) {
		result.Records += int(d.Progress(id).Records)
		if o, ok := s.View().Object(linkmeta.FindingKind, session.LeftBehind.Name(s.Link.Name, id)); ok {
			settled = append(settled, o)
		}
	}
	_ = s.Put(ctx, session.Deletions(settled)...) // otherwise status goes on naming them
	return result
}

// check finds how far each partition is copied, so that a topic is refused before any of it is written.
func (d *backDrain) check(ctx context.Context) {
	var starts cluster.Offsets // they come first, as the continuous copy and retention may both go on
	err := backoff.Retry(ctx, cluster.Poll.For(d.patience), func() (err error) {
		starts, err = d.s.Local.ListAll(ctx, cluster.LogStart, mirror.PartitionsOf(d.mirrors...))
		return err
	})
	d.drop(func(mirror.Topic) error { return locally("list offsets", err) })
	step := func(ctx context.Context) bool {
		d.Check(ctx)
		return false
	}
	d.repeat(ctx, step, func(partition.ID, Progress) bool { return true })
	if !d.request.Force {
		d.drop(func(m mirror.Topic) error { return checkNoneDeleted(m, starts, d.Progress) })
	}
}

func (d *backDrain) copy(ctx context.Context) (more bool) {
	more = d.copyFor(ctx, session.SyncEvery)
	d.s.Progress("copying back: %d offsets are left", d.left(d.mirrors...))
	return more
}

func (d *backDrain) left(mirrors ...mirror.Topic) (count int64) {
	for _, id := range mirror.PartitionsOf(mirrors...) {
		p := d.Progress(id)
		count += p.End - p.Local
	}
	return count
}

// repeat calls step until every topic is done or has failed.
func (d *backDrain) repeat(ctx context.Context, step func(context.Context) (more bool), done func(partition.ID, Progress) bool) {
	pending := func(id partition.ID) bool {
		p := d.Progress(id)
		return !p.Known || p.Err != nil || !done(id, p)
	}
	left, moved := int64(-1), time.Now()
	for len(d.mirrors) > 0 {
		if err := backoff.Retry(ctx, cluster.Poll.For(d.patience), func() error { return d.refresh(ctx) }); err != nil {
			d.drop(func(mirror.Topic) error { return err })
			return
		}
		d.assign()
		more := step(ctx)
		if now := d.left(d.mirrors...); now != left || more {
			left, moved = now, time.Now()
		}
		d.drop(func(m mirror.Topic) error {
			if time.Since(moved) > 3*d.patience && slices.ContainsFunc(mirror.PartitionsOf(m), pending) {
				return cmp.Or(d.failure(m), errors.New("the copy back makes no progress; see sluice cluster health"))
			}
			return cmp.Or(ctx.Err(), d.failure(m))
		})
		if !slices.ContainsFunc(mirror.PartitionsOf(d.mirrors...), pending) {
			return
		}
		if !more {
			backoff.Sleep(ctx, cluster.PollEvery)
		}
	}
}

func (d *backDrain) assign() {
	var all []Partition
	d.drop(func(m mirror.Topic) error {
		list, err := d.partitions(m)
		if err == nil {
			all = append(all, list...)
		}
		return err
	})
	d.Assign(all)
}

func (d *backDrain) drop(failure func(mirror.Topic) error) {
	d.mirrors = slices.DeleteFunc(d.mirrors, func(m mirror.Topic) bool {
		err := failure(m)
		if err != nil {
			d.failed[m.Topic] = err
		}
		return err != nil
	})
}

func isFinal(err error) bool {
	return !cluster.IsTransient(err) || isDiverged(err) || isGroupRefusal(err) || errors.Is(err, errNotCoordinator)
}

// failure returns an error of m that is not worth another retry.
func (d *backDrain) failure(m mirror.Topic) error {
	for _, id := range mirror.PartitionsOf(m) {
		if p := d.Progress(id); p.Err != nil && (isFinal(p.Err) || time.Since(p.Failing) > d.patience) {
			return copyError(m, id.Index, p.Err)
		}
	}
	return nil
}

// finishGroups returns its last attempt.
func (d *backDrain) finishGroups(ctx context.Context) *groupsBack {
	d.s.Progress("copying the group offsets back")
	var last *groupsBack
	_ = backoff.Retry(ctx, cluster.Poll.For(session.CutoverWait), func() error {
		last = d.translateGroups(ctx, d.mirrors, &d.request)
		last.commit(ctx)
		for _, err := range last.failed {
			if !isFinal(err) {
				_ = d.refresh(ctx) // the next attempt tells
				return err
			}
		}
		return nil
	})
	d.s.AddNotes(last.Findings)
	d.drop(func(m mirror.Topic) error { return last.failed[m.Topic] })
	return last
}

// Preview adds the notes and problems, by topic, that Drain would meet. It changes nothing.
func Preview(ctx context.Context, s *session.Session, state *State, mirrors []mirror.Topic, limits map[string]settings.Limits, q linkapi.LinkRequest) {
	_, release := s.Memory.ReserveShare(cluster.ReadBytes)
	defer release()
	d := newBackDrain(s, state, mirrors, q, cluster.StepTimeout)
	// The source comes first, or the continuous copy could make a group seem further there.
	ours, _ := session.ReadGroups(ctx, s, s.Local, mirrors) // the rollback's own checks report errors
	theirs, _ := groupsAtSource(ctx, s, ours)
	d.check(ctx)
	groups := d.translateGroups(ctx, d.mirrors, &q)
	groups.check(theirs)
	s.Problems = append(s.Problems, groups.Problems...)
	d.checkLimits(ctx, limits)
	for _, m := range mirrors {
		s.Fail(m.Topic, d.failed[m.Topic])
		d.addFailures(&s.Findings, m, isDiverged)
	}
	if !q.DryRun { // Drain tells what has happened
		return
	}
	for _, m := range d.mirrors {
		noteDifferences(&s.Findings, s.Node, m, d.Progress)
		d.noteRest(ctx, m)
	}
	s.AddNotes(groups.Findings)
}

// noteRest describes what is not copied yet, from a sample of its first records.
func (d *backDrain) noteRest(ctx context.Context, m mirror.Topic) {
	var from []At
	for _, id := range mirror.PartitionsOf(m) {
		if p := d.Progress(id); p.Local < p.End {
			from = append(from, At{ID: id, Offset: p.Local})
		}
	}
	if len(from) == 0 {
		return
	}
	d.s.Note("%s: %s left to copy back", m.Topic, plural.Count(d.left(m), "offset"))
	if !m.CopyBack {
		d.s.Note("clients pause while rollback copies what is left; to copy it while they run, promote the topics again with --copy-back")
	}
	for i, chunk := range d.local.Read(ctx, from, cluster.ReadBytes, Uncommitted) {
		if chunk.Deleted && !trimsItself(m.Topic) {
			d.s.Note("%s: offsets %d to %d were deleted here before they were copied back, so the source will lack their records", from[i].ID, from[i].Offset, chunk.Next-1)
		}
		shifts := chunk.Deleted || chunk.Sparse || slices.ContainsFunc(chunk.Batches, record.Batch.Transactional)
		if shifts && !d.Progress(from[i].ID).Shifted {
			d.s.Note("%s: offsets will differ at the source; only those of groups are translated", m.Topic)
			noteStreamsState(&d.s.Findings, m.Topic)
		}
	}
}

// shifts returns how a rollback has moved the offsets of each partition.
func shifts(m mirror.Topic, progress func(partition.ID) Progress, translated map[At]int64) (shifts []topiccopy.Shift) {
	groups := map[partition.ID][]int64{}
	for at := range translated {
		groups[at.ID] = append(groups[at.ID], at.Offset)
	}
	for _, id := range mirror.PartitionsOf(m) {
		p := progress(id)
		s := topiccopy.Shift{Equal: p.Equal, End: p.Local, SourceEnd: p.Source, Late: p.Late.Count, LateFrom: p.Late.From, LateTo: p.Late.To}
		if stable := mirror.OffsetAt(m.Stable, id.Index); stable < mirror.OffsetAt(m.Ends, id.Index) { // the source may have committed what a failover aborted here
			s = topiccopy.Unshifted(min(stable, p.Equal))
		}
		known := map[int64]int64{}
		for _, offset := range slices.Backward(slices.Sorted(slices.Values(groups[id]))) {
			if low, high := s.Bounds(offset); low < high && len(known) < shiftGroupsMax {
				known[offset] = translated[At{ID: id, Offset: offset}]
			}
		}
		s.Groups = known
		shifts = append(shifts, s)
	}
	return topiccopy.Bounded(shifts)
}

// anchor gives each shift the source's last record. It empties that of a partition whose source has
// other records below the promotion, so that its readers begin again.
func (d *backDrain) anchor(ctx context.Context, byTopic map[string][]topiccopy.Shift) {
	ends, promotions := cluster.Offsets{}, cluster.Offsets{}
	for _, m := range d.mirrors {
		for index, s := range byTopic[m.Topic] {
			id := partition.ID{Topic: m.Topic, Index: int32(index)}
			ends[id] = s.SourceEnd
			if !m.Recreated(id.Index) {
				promotions[id] = mirror.OffsetAt(m.Stable, id.Index)
			}
		}
	}
	var last, promoted map[partition.ID]topiccopy.Anchor
	var both task.Group
	both.Start(func() { last = d.s.Source.Anchors(ctx, ends) })
	both.Start(func() { promoted = d.s.Source.Anchors(ctx, promotions) })
	both.Wait()
	for _, m := range d.mirrors {
		list := byTopic[m.Topic]
		for index := range list {
			id := partition.ID{Topic: m.Topic, Index: int32(index)}
			list[index].Last = last[id]
			if list[index].Equal < promotions[id] || replaced(m.Anchor(id.Index), promoted[id], d.s.Compacted(m)) {
				list[index] = topiccopy.Shift{Reused: true}
				d.s.Note("%s: the source has lost records from before the promotion, and may have reused their offsets; if it was written to since, rewind its groups there, or they can skip those records", id)
			}
		}
		byTopic[m.Topic] = topiccopy.Bounded(list)
	}
}

// replaced reports whether the source's last record before the promotion shows that it has reused offsets.
func replaced(ours, theirs topiccopy.Anchor, compacted bool) bool {
	return ours.End > 0 && theirs.End > 0 && ours != theirs && (theirs.End >= ours.End || !compacted)
}

// checkLimits refuses the topics that have a record left to copy which the source would reject.
func (d *backDrain) checkLimits(ctx context.Context, limits map[string]settings.Limits) {
	d.drop(func(m mirror.Topic) error {
		theirs, wanted := limits[m.Topic]
		if !wanted {
			return nil
		}
		for _, id := range mirror.PartitionsOf(m) {
			p := d.Progress(id)
			d.s.Progress("checking the records of %s", m.Topic)
			if err := checkRecords(ctx, theirs, d.local, At{ID: id, Offset: p.Local}, p.End, time.Now()); err != nil {
				return fmt.Errorf("partition %d: %w", id.Index, err)
			}
		}
		return nil
	})
}

// checkNoneDeleted refuses a topic whose copy at the source would lack records in its middle.
func checkNoneDeleted(m mirror.Topic, starts cluster.Offsets, progress func(partition.ID) Progress) error {
	if consistent.PurgedByOwner(m.Topic) {
		return nil
	}
	for _, id := range mirror.PartitionsOf(m) {
		p := progress(id)
		if deleted := p.Lost.Count + max(starts[id]-p.Local, 0); deleted > 0 {
			return fmt.Errorf("partition %d: retention or a trim has deleted %s here before the copy back, so the source would lack those records; "+
				"--force goes back without them", id.Index, plural.Count(deleted, "offset"))
		}
	}
	return nil
}
