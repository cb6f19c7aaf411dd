package link

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/plural"
	"github.com/sluicehq/sluice/internal/topiccopy"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/copyback"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// drainPatience is how long a rollback retries a partition: enough for a broker to restart.
const drainPatience = time.Minute

// drained is the outcome of drainBack.
type drained struct {
	records, groups int
	// These are by topic.
	failed map[string]error
	shifts map[string][]topiccopy.Shift
}

// backDrain is one operation's use of the copier. A topic is either among mirrors, or has failed.
type backDrain struct {
	*copyBack
	mirrors  []mirror
	failed   map[string]error
	request  linkapi.LinkRequest
	patience time.Duration
}

func newBackDrain(s *session, mirrors []mirror, q linkapi.LinkRequest, patience time.Duration) *backDrain {
	return &backDrain{newCopyBack(s, copyback.Options{Force: q.Force}), slices.Clone(mirrors), map[string]error{}, q, patience}
}

// drainBack brings the source up to the ends of frozen topics, and commits their groups' offsets
// there. With Force it appends after records that other producers have written to the source.
func drainBack(ctx context.Context, s *session, mirrors []mirror, ends map[partition.ID]replicaReport, q linkapi.LinkRequest) drained {
	_ = s.control().Enable(ctx, controller.FeatureCutover) // see checkpointStore.unstored
	s.syncOf(s.link.Name).back.interruptStep()
	d := newBackDrain(s, mirrors, q, drainPatience)
	defer d.Release()
	d.check(ctx)
	_, _ = d.trackGroups(ctx, d.mirrors) // it only speeds up their translation
	d.repeat(ctx, d.copy, func(id partition.ID, p copyback.Progress) bool { return p.Local >= ends[id].End && !p.Suspect })
	groups := d.finishGroups(ctx)
	result := drained{groups: groups.groups, failed: d.failed, shifts: map[string][]topiccopy.Shift{}}
	d.Save(ctx)
	for _, m := range d.mirrors {
		s.noteDifferences(s.Service, m, d.Progress)
		result.shifts[m.Topic] = m.shifts(d.Progress, groups.translated)
	}
	var settled []controller.Object // late writes are where the clients are now
	for _, id := range partitionsOf(d.mirrors...) {
		result.records += int(d.Progress(id).Records)
		if o, ok := s.view().Object(linkmeta.FindingKind, leftBehind.name(s.link.Name, id)); ok {
			settled = append(settled, o)
		}
	}
	_ = s.put(ctx, deletions(settled)...) // otherwise status goes on naming them
	return result
}

// check finds how far each partition is copied, so that a topic is refused before any of it is written.
func (d *backDrain) check(ctx context.Context) {
	var starts offsets // they come first, as the continuous copy and retention may both go on
	err := retry(ctx, d.patience, func() (err error) {
		starts, err = d.s.local.listAll(ctx, logStart, partitionsOf(d.mirrors...))
		return err
	})
	d.drop(func(mirror) error { return locally("list offsets", err) })
	step := func(ctx context.Context) bool {
		d.Check(ctx)
		return false
	}
	d.repeat(ctx, step, func(partition.ID, copyback.Progress) bool { return true })
	if !d.request.Force {
		d.drop(func(m mirror) error { return m.checkNoneDeleted(starts, d.Progress) })
	}
}

func (d *backDrain) copy(ctx context.Context) (more bool) {
	more = d.copyFor(ctx, syncEvery)
	d.s.progress("copying back: %d offsets are left", d.left(d.mirrors...))
	return more
}

func (d *backDrain) left(mirrors ...mirror) (count int64) {
	for _, id := range partitionsOf(mirrors...) {
		p := d.Progress(id)
		count += p.End - p.Local
	}
	return count
}

// repeat calls step until every topic is done or has failed.
func (d *backDrain) repeat(ctx context.Context, step func(context.Context) (more bool), done func(partition.ID, copyback.Progress) bool) {
	pending := func(id partition.ID) bool {
		p := d.Progress(id)
		return !p.Known || p.Err != nil || !done(id, p)
	}
	left, moved := int64(-1), time.Now()
	for len(d.mirrors) > 0 {
		if err := retry(ctx, d.patience, func() error { return d.refresh(ctx) }); err != nil {
			d.drop(func(mirror) error { return err })
			return
		}
		d.assign()
		more := step(ctx)
		if now := d.left(d.mirrors...); now != left || more {
			left, moved = now, time.Now()
		}
		d.drop(func(m mirror) error {
			if time.Since(moved) > 3*d.patience && slices.ContainsFunc(partitionsOf(m), pending) {
				return cmp.Or(d.failure(m), errors.New("the copy back makes no progress; see sluice cluster health"))
			}
			return cmp.Or(ctx.Err(), d.failure(m))
		})
		if !slices.ContainsFunc(partitionsOf(d.mirrors...), pending) {
			return
		}
		if !more {
			backoff.Sleep(ctx, reconcileEvery)
		}
	}
}

func (d *backDrain) assign() {
	var all []copyback.Partition
	d.drop(func(m mirror) error {
		list, err := d.partitions(m)
		if err == nil {
			all = append(all, list...)
		}
		return err
	})
	d.Assign(all)
}

func (d *backDrain) drop(failure func(mirror) error) {
	d.mirrors = slices.DeleteFunc(d.mirrors, func(m mirror) bool {
		err := failure(m)
		if err != nil {
			d.failed[m.Topic] = err
		}
		return err != nil
	})
}

func isFinal(err error) bool {
	return !isTransient(err) || isDiverged(err) || isGroupRefusal(err) || errors.Is(err, errNotCoordinator)
}

// failure returns an error of m that is not worth another retry.
func (d *backDrain) failure(m mirror) error {
	for _, id := range partitionsOf(m) {
		if p := d.Progress(id); p.Err != nil && (isFinal(p.Err) || time.Since(p.Failing) > d.patience) {
			return m.copyError(id.Index, p.Err)
		}
	}
	return nil
}

// finishGroups returns its last attempt.
func (d *backDrain) finishGroups(ctx context.Context) *groupsBack {
	d.s.progress("copying the group offsets back")
	var last *groupsBack
	_ = retry(ctx, cutoverWait, func() error {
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
	d.s.addNotes(last.findings)
	d.drop(func(m mirror) error { return last.failed[m.Topic] })
	return last
}

// previewBack adds the notes and problems, by topic, that drainBack would meet. It changes nothing.
func previewBack(ctx context.Context, s *session, mirrors []mirror, limits map[string]copyback.Limits, q linkapi.LinkRequest) {
	_, release := s.Memory.ReserveShare(readBytes)
	defer release()
	d := newBackDrain(s, mirrors, q, stepTimeout)
	// The source comes first, or the continuous copy could make a group seem further there.
	ours, _ := readGroups(ctx, s, s.local, mirrors) // the rollback's own checks report errors
	theirs, _ := groupsAtSource(ctx, s, ours)
	d.check(ctx)
	groups := d.translateGroups(ctx, d.mirrors, &q)
	groups.check(theirs)
	s.problems = append(s.problems, groups.problems...)
	d.checkLimits(ctx, limits)
	for _, m := range mirrors {
		s.fail(m.Topic, d.failed[m.Topic])
		d.addFailures(&s.findings, m, isDiverged)
	}
	if !q.DryRun { // drainBack tells what has happened
		return
	}
	for _, m := range d.mirrors {
		s.noteDifferences(s.Service, m, d.Progress)
		d.noteRest(ctx, m)
	}
	s.addNotes(groups.findings)
}

// noteRest describes what is not copied yet, from a sample of its first records.
func (d *backDrain) noteRest(ctx context.Context, m mirror) {
	var from []copyback.At
	for _, id := range partitionsOf(m) {
		if p := d.Progress(id); p.Local < p.End {
			from = append(from, copyback.At{ID: id, Offset: p.Local})
		}
	}
	if len(from) == 0 {
		return
	}
	d.s.note("%s: %s left to copy back", m.Topic, plural.Count(d.left(m), "offset"))
	if !m.CopyBack {
		d.s.note("clients pause while rollback copies what is left; to copy it while they run, promote the topics again with --copy-back")
	}
	for i, chunk := range d.local.Read(ctx, from, readBytes, copyback.Uncommitted) {
		if chunk.Deleted && !trimsItself(m.Topic) {
			d.s.note("%s: offsets %d to %d were deleted here before they were copied back, so the source will lack their records", from[i].ID, from[i].Offset, chunk.Next-1)
		}
		shifts := chunk.Deleted || chunk.Sparse || slices.ContainsFunc(chunk.Batches, record.Batch.Transactional)
		if shifts && !d.Progress(from[i].ID).Shifted {
			d.s.note("%s: offsets will differ at the source; only those of groups are translated", m.Topic)
			d.s.noteStreamsState(m.Topic)
		}
	}
}
