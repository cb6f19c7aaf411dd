// Package batchio reads, verifies and patches the batches that an index points to. It keeps no state.
package batchio

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// ErrTrimmed answers a read of records that were trimmed.
var ErrTrimmed = errors.New("the offset is below the log start")

// Read implements persistence.Log.Read.
func Read(l *index.Log, e layout.Entry, buf []byte) ([]byte, error) {
	for {
		seen := l.Version()
		out, err := read(l, e, buf)
		if err == nil {
			return out, nil
		}
		again := l.ChangedSince(seen) || e.At.Segment != 0 && l.MayHaveMoved(e)
		if lostTo(l, e) {
			return out, fmt.Errorf("read %s at %d: %w", l.Name, e.Base, index.ErrTruncated)
		}
		if !again {
			return out, l.Lasting(err)
		}
		e.At = segment.Place{} // of a generation that does not count any more, or moved
	}
}

func read(l *index.Log, e layout.Entry, buf []byte) ([]byte, error) {
	if e.At.Segment == 0 {
		found, out, err := lookup(l, e, buf)
		if err != nil || found.At.Segment == 0 {
			return out, err
		}
		e = found
	}
	out, err := l.SegsOf(e.At.Segment).Read(e.At, buf)
	if err == nil {
		return out, nil
	}
	if e.Last < l.Start() {
		return buf, fmt.Errorf("read %s at %d: %w", l.Name, e.Base, ErrTrimmed)
	}
	return buf, l.Lacks(e.Base, e.Last+1, err.Error())
}

// lookup finds the entry of e, and its payload if that lies in Badger.
func lookup(l *index.Log, e layout.Entry, buf []byte) (layout.Entry, []byte, error) {
	if e.Records() {
		if m := l.Memory.From(e.Last, 1); len(m) == 1 && m[0].Last == e.Last {
			return m[0], buf, nil
		}
	}
	found := e
	g := l.Generation()
	rewritten := e.Records() && g.Holds(e.Last) // the offsets of what was dropped belong to the entry behind
	take := func(entry layout.Entry, v []byte) error {
		if e.Records() && entry.Last != e.Last && (!rewritten || !g.Holds(entry.Last)) {
			return index.ErrNoEntry
		}
		if found = entry; entry.At.Segment != 0 {
			return badgerdb.ErrStop
		}
		if !layout.Intact(v) {
			return errors.New("batch checksum mismatch in Badger")
		}
		if cap(buf) == 0 {
			buf = record.GetBuffer(entry.Bytes)
		}
		buf = append(buf, layout.InlineOf(v)...)
		return badgerdb.ErrStop
	}
	err := badgerdb.ErrNotFound
	if !rewritten {
		err = l.KV.Find(layout.AppendKey(e, nil, l.GID), func(k, v []byte) error { return l.Expand(layout.KV{Key: k, Value: v}, e.Last, take) })
	}
	if errors.Is(err, badgerdb.ErrNotFound) && e.Records() { // it may be inside a run
		err = cmp.Or(l.ScanEntries(g, e.Last, take), index.ErrNoEntry)
	}
	if errors.Is(err, badgerdb.ErrStop) {
		return found, buf, nil
	}
	if d, ok := errors.AsType[*health.ErrDamaged](err); ok {
		err = errors.New(d.Doubts[0].What)
	}
	if e.Last < l.Start() {
		return e, buf, fmt.Errorf("read %s at %d: %w", l.Name, e.Base, ErrTrimmed)
	}
	return e, buf, l.Lacks(e.Base, e.Last+1, err.Error())
}

// lostTo says whether e, an entry of a raft log that cannot be read, has lost to
// others, which lie where it did or will.
func lostTo(l *index.Log, e layout.Entry) bool {
	if e.Index == 0 || l.Truncations.Count() == 0 {
		return false
	}
	if e.Base >= l.Next() {
		return true
	}
	now, ok, err := l.Find(e.Base)
	return err == nil && ok && (now.Base != e.Base || now.Last != e.Last || now.Index != e.Index || now.Term != e.Term)
}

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
		case l.ChangedSince(seen), errors.Is(err, index.ErrTruncated):
			continue // the batches were moved or replaced meanwhile
		}
		d, ok := errors.AsType[*health.ErrDamaged](err)
		if !ok {
			return from, 0, err
		}
		if damage := d.Doubts[0]; l.Start() == start || damage.First >= l.Start() {
			return max(damage.Next, from+1), bytes, l.Lasting(err)
		}
	}
}

func scrubOnce(l *index.Log, from, to record.Offset, limit int) (next record.Offset, bytes int, err error) {
	truncations := l.Truncations.Count()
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
	reached, err := l.Walk(from, end, truncations, take)
	if more := err == nil && reached == end; !l.Policy().IsInterval() { // those of an interval log are not on the disk yet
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
