package persistence

import (
	"cmp"
	"errors"
	"math"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// FindLog returns the log called name, or nil. It creates none.
func (s *Store) FindLog(name string) *Log { return s.catalogue.byName(name) }

// Scrub verifies the stored batches from the one that holds from on and below to: about
// limit bytes of them, and at least one. Segments are read from the disk, past the page
// cache. It returns where to go on, which is to at the end, and the bytes that were intact.
// It stops after damage, which it returns as a read would; next is then behind it.
func (l *Log) Scrub(from, to record.Offset, limit int) (next record.Offset, bytes int, err error) {
	for {
		g, cut, moves, start := l.gen.Load(), l.number.Load(), l.editor.moves.Load(), l.Start()
		next, bytes, err = l.scrubOnce(max(from, start), to, limit)
		switch {
		case err == nil:
			return next, bytes, nil
		case l.isDeleted():
			return to, 0, nil
		case g != l.gen.Load(), l.cutSince(cut), moves != l.editor.moves.Load(), errors.Is(err, ErrCut):
			continue // the batches were moved or replaced meanwhile
		}
		var d *ErrDamaged
		if !errors.As(err, &d) {
			return from, 0, err
		}
		if doubt := d.Doubts[0]; l.Start() == start || doubt.First >= l.Start() {
			return max(doubt.Next, from+1), bytes, l.lasting(err)
		}
	}
}

func (l *Log) scrubOnce(from, to record.Offset, limit int) (next record.Offset, bytes int, err error) {
	cut := l.number.Load()
	end := min(to, l.Next())
	memory := l.memoryFrom(0, math.MaxInt)
	if len(memory) > 0 {
		end = min(end, memory[0].Base)
	}
	var r run
	var inline error
	next = to
	// walk would take damage that fn returns for certain, so that is kept aside.
	take := func(e Entry, v []byte) (bool, error) {
		switch {
		case e.at.Segment != 0:
			r.add(e)
		case whole(v):
			bytes += e.Bytes
		default:
			inline = l.lacks(e.Base, e.Last+1, "batch checksum mismatch in Badger")
			return false, nil
		}
		if bytes+r.bytes < limit {
			return true, nil
		}
		next = e.Last + 1
		return false, nil
	}
	reached, err := l.walk(from, end, cut, take)
	if more := err == nil && reached == end; !l.Lazy() { // those of a lazy log are not on the disk yet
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
func (r *run) scrub(l *Log) (bytes int, err error) {
	for from := 0; from < len(r.places) && err == nil; {
		var intact int
		intact, err = l.segsOf(r.places[from].Segment).Scrub(r.places[from:][:segment.Adjacent(r.places[from:])])
		for _, e := range r.entries[from:][:intact] {
			bytes += e.Bytes
		}
		if from += intact; errors.Is(err, segment.ErrFrame) {
			err = l.lacks(r.entries[from].Base, r.entries[from].Last+1, err.Error())
		}
	}
	return bytes, err
}
