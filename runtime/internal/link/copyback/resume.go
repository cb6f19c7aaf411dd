package copyback

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"math"

	"github.com/sluicehq/sluice/persistence/record"
)

// DivergedError says that the source's log does not end where the copy does. Options.Force goes on.
type DivergedError struct {
	Copied, End int64 // offsets at the source
}

func (e *DivergedError) Error() string {
	if e.End < e.Copied {
		return fmt.Sprintf("it ends at offset %d at the source, which had reached %d and has lost records; sluice link rollback --force copies them again", e.End, e.Copied)
	}
	return fmt.Sprintf("both sides have changed: another producer has written to the source, within offsets %d to %d; "+
		"stop it, and sluice link rollback --force appends after its records", e.Copied, e.End-1)
}

// resume starts from the stored checkpoint, and finds out how far the copy has come since.
func (p *partitionCopy) resume(ctx context.Context, stored Stored, sourceEnd int64, o Options) error {
	if err := p.load(stored); err != nil {
		return err
	}
	trusted := stored.Value != nil && p.Generation == o.Generation
	if copied := p.position().Source; sourceEnd < copied {
		if !o.Force {
			return &DivergedError{copied, sourceEnd}
		}
		trusted = false
	}
	if trusted {
		found, err := p.findOwn(ctx, sourceEnd, o.Force)
		if err != nil {
			return err
		}
		if found.gap {
			return p.resumeBeforeGap(ctx, sourceEnd, o)
		}
		if trusted, err = p.plausible(ctx, p.pointAt(found.unmixed)); err != nil {
			return err
		}
		if trusted {
			return p.resumeAfter(found, sourceEnd, o.Force)
		}
	}
	return p.resumeByRecords(ctx, sourceEnd, o)
}

// resumeBeforeGap is for a source that has skipped offsets, and so may have lost the last copies.
func (p *partitionCopy) resumeBeforeGap(ctx context.Context, sourceEnd int64, o Options) error {
	scanSource := func(from, to int64) *scan { return p.scanSource(from, to, Uncommitted) }
	kept, err := lastBatchEnd(ctx, scanSource, 0, p.position().Source)
	if err != nil {
		return err
	}
	p.rewind(p.position().Local, kept)
	return p.resumeByRecords(ctx, sourceEnd, o)
}

// skipLeadingGap is for a partition that was added to a recovered topic at the source.
func (p *partitionCopy) skipLeadingGap(ctx context.Context, sourceEnd int64) error {
	if p.position().Source > 0 {
		return nil
	}
	source, first := p.scanSource(0, sourceEnd, Uncommitted), sourceEnd
	for b := range source.batches(ctx) {
		first = int64(b.BaseOffset())
		break
	}
	if source.err == nil && source.gap && !source.deleted {
		for i := range p.Points {
			p.Points[i].Source = first
		}
	}
	return source.err
}

// resumeByRecords is for a checkpoint that is new, or does not describe the logs. It goes on as a new producer.
func (p *partitionCopy) resumeByRecords(ctx context.Context, sourceEnd int64, o Options) error {
	localEnd, err := p.restoredEnd(ctx)
	if err != nil {
		return err
	}
	p.rewind(localEnd, sourceEnd)
	if err := p.skipLeadingGap(ctx, sourceEnd); err != nil {
		return err
	}
	if err := p.matchRecords(ctx, sourceEnd); err != nil {
		return err
	}
	matched := p.position().Source
	if matched < sourceEnd && !o.Force {
		return &DivergedError{matched, sourceEnd}
	}
	p.Generation, p.Producer = o.Generation, noProducer
	p.bumpEpoch()
	p.mustSave = true
	return p.resumeAfter(ownWrites{unmixed: matched, all: matched}, sourceEnd, o.Force)
}

// restoredEnd returns the position's local offset, unless a restore has lost the records before that.
// Then it returns where the remaining ones end: the source has the only copies of the others.
func (p *partitionCopy) restoredEnd(ctx context.Context) (int64, error) {
	first := max(p.PromotionEnd, p.Next)
	return lastBatchEnd(ctx, p.scanLocal, first, min(p.position().Local, max(p.end, first)))
}

// lastBatchEnd returns where the batches from first up to position end, or position if they are deleted.
func lastBatchEnd(ctx context.Context, open func(from, to int64) *scan, first, position int64) (int64, error) {
	for to, width := position, int64(1); to > first; to, width = to-width, 2*width {
		window, end := open(max(to-width, first), to), int64(-1)
		window.isolation = Uncommitted
		for b := range window.batches(ctx) {
			end = min(int64(b.LastOffset())+1, to)
		}
		if window.err != nil || end >= 0 {
			return end, window.err
		}
		if window.deleted {
			return position, nil
		}
	}
	return min(first, position), nil
}

func (p *partitionCopy) load(stored Stored) error {
	p.checkpoint = checkpoint{Producer: noProducer}
	p.version = stored.Version
	p.contested = true
	p.mustSave, p.wantsSave, p.moved = false, false, false
	if stored.Value == nil {
		p.Points = []point{{Local: p.PromotionEnd, Source: p.PromotionEnd}}
		p.moveTo(point{Local: max(p.PromotionEnd, p.Next), Source: p.PromotionEnd})
		return nil
	}
	if err := json.Unmarshal(stored.Value, &p.checkpoint); err != nil || len(p.Points) == 0 {
		return fmt.Errorf("the stored checkpoint is damaged: %.100q", stored.Value)
	}
	return nil
}

// ownWrites are the batches of the checkpoint's epoch at the source.
type ownWrites struct {
	unmixed int64 // up to this offset there are no others
	all     int64 // where they would end if there were no others
	gap     bool  // the source has skipped offsets, so neither holds
}

// findOwn reads batch headers at the source. Without pastOthers it stops at the first of another producer.
func (p *partitionCopy) findOwn(ctx context.Context, sourceEnd int64, pastOthers bool) (ownWrites, error) {
	from := p.position().Source
	found, everything := ownWrites{unmixed: from, all: from}, ownWrites{unmixed: sourceEnd, all: sourceEnd}
	last := p.scanSource(max(from, sourceEnd-1), sourceEnd, Uncommitted)
	for b := range last.batches(ctx) {
		if others, own := p.othersBefore(b); own && others == 0 {
			return everything, nil
		}
	}
	if last.err != nil {
		return found, last.err
	}
	mixed := p.Blocked || p.Producer == noProducer
	since := p.scanSource(from, sourceEnd, Uncommitted)
	for b := range since.batches(ctx) {
		others, own := p.othersBefore(b)
		if own {
			found.all = max(found.all, int64(b.LastOffset())+1-others)
		}
		if own && others == 0 {
			found.unmixed = found.all
		} else if mixed = true; !pastOthers {
			break
		}
	}
	if !mixed { // the source has deleted the last batches already
		found = everything
	}
	found.gap = since.gap || since.sparse && !p.Compacted // a gap that records follow may have no marker
	return found, since.err
}

// othersBefore tells from the sequence number of an own batch how many offsets others have taken.
func (p *partitionCopy) othersBefore(b record.Batch) (offsets int64, own bool) {
	own = p.Producer != noProducer && b.ProducerID() == p.Producer && b.ProducerEpoch() == p.Epoch
	return int64((p.sequence(int64(b.BaseOffset())) - b.BaseSequence()) & math.MaxInt32), own
}

// plausible compares the last record before a point, if both logs have it. That finds a cluster
// that runs on an older copy of its disks.
func (p *partitionCopy) plausible(ctx context.Context, at point) (bool, error) {
	if at.Source == p.position().Source {
		return true, nil
	}
	for _, planned := range p.Planned {
		if planned.Source == at.Source {
			return true, nil
		}
	}
	if at.Local > p.end {
		return false, nil
	}
	local, source := p.scanLocal(at.Local-1, at.Local), p.scanSource(at.Source-1, at.Source, Uncommitted)
	ours, theirs := local.first(ctx, 1), source.first(ctx, 1)
	if len(ours) == 0 {
		return !local.complete(), local.err
	}
	return len(theirs) == 0 || theirs[0].isCopyOf(ours[0]), source.err
}

// matchRecords advances over the records that are equal in both logs. They were written without
// this checkpoint, such as before a restore.
func (p *partitionCopy) matchRecords(ctx context.Context, sourceEnd int64) error {
	at := p.position()
	local, source := p.scanLocal(at.Local, p.end), p.scanSource(at.Source, sourceEnd, Uncommitted)
	nextLocal, stop := iter.Pull(local.records(ctx))
	defer stop()
	for theirs := range source.records(ctx) {
		ours, ok := nextLocal()
		for removed := theirs.offset() - at.Source; removed > 0 && ok; removed-- {
			ours, ok = nextLocal()
		}
		if !ok || !theirs.fingerprint().isCopyOf(ours.fingerprint()) {
			break
		}
		if local.deleted && theirs.offset() == p.position().Source && local.start > at.Local {
			p.Lost.add(at.Local, local.start, local.start-at.Local)
		}
		at = point{Local: ours.offset() + 1, Source: theirs.offset() + 1}
	}
	p.Suspect = p.Suspect || p.Compacted && !local.complete()
	p.moveTo(at)
	return cmp.Or(local.err, source.err)
}

// resumeAfter moves to the source's end, which takes force if others have written.
func (p *partitionCopy) resumeAfter(found ownWrites, sourceEnd int64, force bool) error {
	p.moved = found.unmixed > p.position().Source
	p.advance(found.unmixed)
	if found.unmixed < sourceEnd && !force {
		p.wantsSave = !p.Blocked
		p.Blocked = true
		return &DivergedError{found.unmixed, sourceEnd}
	}
	if found.unmixed < sourceEnd {
		p.Late.add(found.unmixed, sourceEnd, sourceEnd-found.all)
		p.moveTo(point{Local: p.pointAt(found.all).Local, Source: sourceEnd, Mixed: true})
		p.bumpEpoch()
		p.mustSave = true
	}
	p.prunePoints()
	p.Blocked, p.resumed = false, true
	return nil
}
