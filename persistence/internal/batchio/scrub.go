package batchio

import (
	"cmp"
	"errors"
	"math"

	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Scrub implements persistence.Log.Scrub.
func Scrub(l *index.Log, from, to record.Offset, limit int) (next record.Offset, bytes int, err error) {
	for {
		seen, start := l.Version(), l.Start()
		next, bytes, err = scrubOnce(l, max(from, start), to, limit)
		switch {
		case err == nil:
			return next, bytes, nil
		case l.IsDeleted():
			return to, 0, nil
		case l.ChangedSince(seen), errors.Is(err, index.ErrCut):
			continue // the batches were moved or replaced meanwhile
		}
		var d *health.ErrDamaged
		if !errors.As(err, &d) {
			return from, 0, err
		}
		if doubt := d.Doubts[0]; l.Start() == start || doubt.First >= l.Start() {
			return max(doubt.Next, from+1), bytes, l.Lasting(err)
		}
	}
}

func scrubOnce(l *index.Log, from, to record.Offset, limit int) (next record.Offset, bytes int, err error) {
	cut := l.Cuts.Count()
	end := min(to, l.Next())
	memory := l.Memory.From(0, math.MaxInt)
	if len(memory) > 0 {
		end = min(end, memory[0].Base)
	}
	var r run
	var inline error
	next = to
	// Walk would take damage that fn returns for certain, so that is kept aside.
	take := func(e layout.Entry, v []byte) (bool, error) {
		switch {
		case e.At.Segment != 0:
			r.add(e)
		case layout.Intact(v):
			bytes += e.Bytes
		default:
			inline = l.Lacks(e.Base, e.Last+1, "batch checksum mismatch in Badger")
			return false, nil
		}
		if bytes+r.bytes < limit {
			return true, nil
		}
		next = e.Last + 1
		return false, nil
	}
	reached, err := l.Walk(from, end, cut, take)
	if more := err == nil && reached == end; !l.Policy().Lazy() { // those of a lazy log are not on the disk yet
		for _, e := range memory {
			if more && e.Last >= from && e.Base < to {
				more, _ = take(e, nil)
			}
		}
	}
	intact, failed := r.scrub(l)
	return next, bytes + intact, cmp.Or(failed, inline, err)
}

// scrub returns the bytes of r's batches up to the first that is damaged.
func (r *run) scrub(l *index.Log) (bytes int, err error) {
	for from := 0; from < len(r.places) && err == nil; {
		var intact int
		intact, err = l.SegsOf(r.places[from].Segment).Scrub(r.places[from:][:segment.Adjacent(r.places[from:])])
		for _, e := range r.entries[from:][:intact] {
			bytes += e.Bytes
		}
		if from += intact; errors.Is(err, segment.ErrFrame) {
			err = l.Lacks(r.entries[from].Base, r.entries[from].Last+1, err.Error())
		}
	}
	return bytes, err
}
