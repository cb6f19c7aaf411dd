package reclaim

import (
	"errors"
	"math"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// runFiles are a log's pack segments, or those of a generation. Unlike its own segments they need
// not be in offset order, and none is kept for a replay.
type runFiles struct {
	segs *segment.Log
	puncher
}

// releaseRuns frees the generation's files below start, and the pack segments below to.
func (l *Log) releaseRuns(start, to record.Offset) (nextStep, error) {
	next, err := l.packed.release(l, to)
	if g := l.index.Generation(); err == nil && start > 0 && g.Holds(start) {
		if l.compacted.segs != g.Segs {
			l.compacted = runFiles{segs: g.Segs}
		}
		more, err := l.compacted.release(l, start)
		return max(next, more), err
	}
	return next, err
}

// release unlinks the oldest segments while nothing from start on needs them, and punches out the
// dead beginning of the first that stays. It needs the editor's lock.
func (f *runFiles) release(l *Log, start record.Offset) (nextStep, error) {
	for _, info := range f.segs.Segments() {
		pin, err := f.firstLive(l, info, start)
		switch {
		case health.IsDamage(err): // or a truncation; a repair needs the segments
			return lookAgain, nil
		case err != nil:
			return lookAgain, err
		case pin.Segment != 0:
			return f.punch(f.segs, pin)
		case info.ID == f.segs.End().Segment && logindex.Pack(info.ID):
			f.segs.Continue(f.segs.End(), true)
		}
		if err := f.segs.Delete(info.ID); err != nil {
			return lookAgain, err
		}
	}
	return nothingMore, nil
}

// firstLive returns the first place in a segment that the offsets from start on need, if any.
func (f *runFiles) firstLive(l *Log, info segment.Info, start record.Offset) (pin segment.Place, err error) {
	// No frame in the segment has an offset above bound. A segment that an earlier process left
	// without a footer takes one scan of the whole index to learn that.
	bound := info.Last
	if bound < 0 {
		var sealed bool
		if bound, sealed = f.segs.SealedLast(info.ID); !sealed {
			bound = math.MaxInt64
		}
	}
	if bound < start {
		return pin, nil
	}
	before := func(at segment.Place) bool {
		return at.Segment == info.ID && (pin.Segment == 0 || at.Offset < pin.Offset)
	}
	last := start
	err = l.index.ScanValues(start, func(x layout.IndexValue, from record.Offset) error {
		if x.Base > bound {
			return badgerdb.ErrStop
		}
		for _, extent := range x.Extents {
			if extent.Segment != info.ID || extent.Last < from {
				continue
			}
			if last = extent.Last; !before(segment.Place{Segment: info.ID, Offset: extent.From}) {
				break
			}
			if before(x.Directory) {
				pin = x.Directory
			}
			return l.index.Expand(x.KV, from, func(e layout.Entry, _ []byte) error {
				if before(e.At) {
					pin = e.At
				}
				return nil
			})
		}
		return nil
	})
	if err == nil {
		f.segs.SetLast(info.ID, last)
	}
	return pin, err
}

// puncher frees the dead beginning of a folder's oldest segment, at most every rollEvery.
type puncher struct {
	hole    segment.Place // the pin up to which a hole was punched last
	punched time.Time
}

func (p *puncher) punch(segs *segment.Log, pin segment.Place) (nextStep, error) {
	if pin == p.hole {
		return nothingMore, nil
	}
	if time.Since(p.punched) < rollEvery {
		return lookAgain, nil
	}
	p.punched = time.Now()
	switch err := segs.Punch(pin); {
	case errors.Is(err, segment.ErrLinked) && logindex.Pack(pin.Segment) && pin.Segment == segs.End().Segment:
		segs.Continue(segs.End(), true) // or a backup's link would also keep all that is packed from now on
		return lookAgain, nil
	case errors.Is(err, segment.ErrLinked), errors.Is(err, segment.ErrSending):
		return lookAgain, nil
	case errors.Is(err, errors.ErrUnsupported):
		return nothingMore, nil
	case err != nil:
		return lookAgain, err
	}
	p.hole = pin
	return nothingMore, nil
}
