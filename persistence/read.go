package persistence

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Get returns the value of key, which is one of the log's.
func (l *Log) Get(key []byte) (value []byte, ok bool, err error) {
	return getFlushed(l.queue, l.kv, key)
}

// getFlushed reads key once Badger has every acknowledged write.
func getFlushed(q *writeQueue, kv *kvStore, key []byte) (value []byte, ok bool, err error) {
	if err := q.flushState(); err != nil {
		return nil, false, err
	}
	return kv.get(key)
}

// scanFlushed scans prefix once Badger has every acknowledged write.
func scanFlushed(q *writeQueue, kv *kvStore, prefix []byte, fn func(key, value []byte) error) error {
	if err := q.flushState(); err != nil {
		return err
	}
	return kv.scan(prefix, prefix, fn)
}

var errStop = errors.New("stop")

// Entries calls fn for every batch from the one that holds offset from, in
// order, until it answers false. No payload is read. An offset that should be
// there and is not is damage.
func (l *Log) Entries(from record.Offset, fn func(Entry) bool) error {
	from = max(from, l.Start())
	cut := l.cuts.number.Load()
	end := l.Next() // first: what is not in memory later is in Badger
	memory := l.memoryFrom(0, math.MaxInt)
	if len(memory) > 0 {
		end = memory[0].Base
	}
	want, err := l.walk(from, end, cut, func(e Entry, _ []byte) (bool, error) { return fn(e), nil })
	if err != nil || want < end {
		return err
	}
	for _, e := range memory {
		if e.Last >= from && !fn(e) {
			return nil
		}
	}
	return nil
}

// entries gives those of Badger below end. The answer is below end when fn
// wants no more.
func (l *Log) entries(from, end record.Offset, fn func(Entry) bool) (want record.Offset, err error) {
	return l.walk(from, end, l.cuts.number.Load(), func(e Entry, _ []byte) (bool, error) { return fn(e), nil })
}

// walk is entries with the value of each, which is valid until fn returns. cut is
// the number of cuts as it was when the log ended at end.
func (l *Log) walk(from, end record.Offset, cut uint64, fn func(e Entry, value []byte) (bool, error)) (want record.Offset, err error) {
	begun := false
	for {
		g, moves := l.gen.Load(), l.editor.moves.Load()
		want, err = l.walkIn(g, from, end, func(e Entry, value []byte) (bool, error) {
			if begun && e.Base < from {
				e.Base = from // the batch before it was given, and has been dropped since
			}
			begun, from = true, e.Last+1
			return fn(e, value)
		})
		switch {
		case err == nil:
			return want, nil
		case l.cutSince(cut):
			// What was looked for may have lost; what is below it is there.
			cut = l.cuts.number.Load()
			end = min(end, l.Next())
			memory := l.memoryFrom(0, 1) // what came in its place may be there only
			if from > end || len(memory) > 0 && memory[0].Base < end {
				return 0, fmt.Errorf("read %s at %d: %w", l.name, from, ErrCut)
			}
		case g == l.gen.Load() && moves == l.editor.moves.Load():
			return want, l.lasting(err)
		}
		// A rewriting, a packing or a cut was finished meanwhile: on with what counts now.
	}
}

// walkIn is walk as long as g counts.
func (l *Log) walkIn(g *generation, from, end record.Offset, fn func(e Entry, value []byte) (bool, error)) (want record.Offset, err error) {
	if from >= end {
		return end, nil
	}
	want = -1 // the base of the next batch; the first may begin before from
	voids, err := l.voids()
	if err != nil {
		return 0, err
	}
	skip := func(to record.Offset) error {
		at := max(want, from)
		if at = voids.past(at); at < to {
			if l.Start() > at {
				return nil // trimmed meanwhile
			}
			return l.lacks(at, to, errNoEntry.Error())
		}
		return nil
	}
	err = l.scanEntries(g, from, func(e Entry, v []byte) error {
		if e.Base >= end {
			return errStop
		}
		if want < 0 && e.Base > from || want >= 0 && e.Base != want {
			if want >= 0 && e.Base < want {
				return l.lacks(e.Base, want, "overlapping index entries")
			}
			if err := skip(e.Base); err != nil {
				return err
			}
		}
		want = e.Last + 1
		more, err := fn(e, v)
		if err == nil && !more {
			want, err = -2, errStop
		}
		return err
	})
	switch {
	case errors.Is(err, errStop) && want == -2:
		return -1, nil
	case err != nil && !errors.Is(err, errStop):
		return 0, err
	}
	if max(want, from) < end {
		if err := skip(end); err != nil {
			return 0, err
		}
	}
	return end, nil
}

// Read appends the batch of e to buf, checked. Where a rewriting has dropped it
// meanwhile, that is the one behind it. A batch that was acknowledged and cannot
// be read is an *ErrDamaged that names it.
func (l *Log) Read(e Entry, buf []byte) ([]byte, error) {
	for {
		g, cut, moves := l.gen.Load(), l.cuts.number.Load(), l.editor.moves.Load()
		out, err := l.read(e, buf)
		if err == nil {
			return out, nil
		}
		again := l.cutSince(cut) || g != l.gen.Load() || moves != l.editor.moves.Load() || e.at.Segment != 0 && (g.holds(e.Last) || l.editor.moves.Load() > 0)
		if l.lostTo(e) {
			return out, fmt.Errorf("read %s at %d: %w", l.name, e.Base, ErrCut)
		}
		if !again {
			return out, l.lasting(err)
		}
		e.at = segment.Place{} // of a generation that does not count any more, or moved
	}
}

func (l *Log) read(e Entry, buf []byte) ([]byte, error) {
	if e.at.Segment == 0 {
		found, out, err := l.lookup(e, buf)
		if err != nil || found.at.Segment == 0 {
			return out, err
		}
		e = found
	}
	out, err := l.segsOf(e.at.Segment).Read(e.at, buf)
	if err == nil {
		return out, nil
	}
	if e.Last < l.Start() {
		return buf, fmt.Errorf("read %s at %d: %w", l.name, e.Base, ErrTrimmed)
	}
	return buf, l.lacks(e.Base, e.Last+1, err.Error())
}

// ErrTrimmed answers a read of what was given back.
var ErrTrimmed = errors.New("the offset is below the log start")

var errNoEntry = errors.New("missing from the index in Badger")

// lookup finds the entry of e, and its payload if that lies in Badger.
func (l *Log) lookup(e Entry, buf []byte) (Entry, []byte, error) {
	if e.Records() {
		if m := l.memoryFrom(e.Last, 1); len(m) == 1 && m[0].Last == e.Last {
			return m[0], buf, nil
		}
	}
	found := e
	g := l.gen.Load()
	rewritten := e.Records() && g.holds(e.Last) // the offsets of what was dropped belong to the entry behind
	take := func(entry Entry, v []byte) error {
		if e.Records() && entry.Last != e.Last && (!rewritten || !g.holds(entry.Last)) {
			return errNoEntry
		}
		if found = entry; entry.at.Segment != 0 {
			return errStop
		}
		if !whole(v) {
			return errors.New("batch checksum mismatch in Badger")
		}
		if cap(buf) == 0 {
			buf = record.GetBuffer(entry.Bytes)
		}
		buf = append(buf, v[headOf(v[0]):]...)
		return errStop
	}
	err := badger.ErrKeyNotFound
	if !rewritten {
		err = l.kv.find(e.appendKey(nil, l.gid), func(k, v []byte) error { return l.expand(KV{k, v}, e.Last, take) })
	}
	if errors.Is(err, badger.ErrKeyNotFound) && e.Records() { // it may be inside a run
		err = cmp.Or(l.scanEntries(g, e.Last, take), errNoEntry)
	}
	if errors.Is(err, errStop) {
		return found, buf, nil
	}
	if d, ok := errors.AsType[*ErrDamaged](err); ok {
		err = errors.New(d.Doubts[0].What)
	}
	if e.Last < l.Start() {
		return e, buf, fmt.Errorf("read %s at %d: %w", l.name, e.Base, ErrTrimmed)
	}
	return e, buf, l.lacks(e.Base, e.Last+1, err.Error())
}

// voids are the ranges in which no records lie: given up, or skipped after
// doubt. They ascend.
type voids []void

type void struct {
	span
	why string
}

type span struct{ first, next record.Offset }

// past is the first offset from at on that lies in no void.
func (v voids) past(at record.Offset) record.Offset {
	for _, s := range v {
		if s.first <= at && at < s.next {
			at = s.next
		}
	}
	return at
}

// Void says that no records lie in [from, to), and none ever will: they were given
// up in a repair, or skipped after doubt.
func (l *Log) Void(from, to record.Offset) bool {
	v, err := l.voids()
	return err == nil && v.past(from) >= to
}

// Voids yields the ranges [first, next) of which Void holds.
func (l *Log) Voids(yield func(first, next record.Offset) bool) {
	v, _ := l.voids() // reads report the error
	for _, s := range v {
		if !yield(s.first, s.next) {
			return
		}
	}
}

// VoidBefore is where the void begins that ends at to; to if there is none.
func (l *Log) VoidBefore(to record.Offset) (from record.Offset) {
	v, err := l.voids()
	if err != nil {
		return to
	}
	for _, s := range slices.Backward(v) {
		if s.first < to && to <= s.next {
			to = s.first
		}
	}
	return to
}

func (l *Log) voids() (v voids, err error) {
	if known := l.lost.Load(); known != nil {
		return *known, nil
	}
	prefix := logKey(l.gid, 'v')
	err = l.kv.scan(prefix, prefix, func(k, value []byte) error {
		if len(value) < 8 || !bytes.HasPrefix(k, prefix) {
			return fmt.Errorf("log %s: corrupt offset gap record (%d bytes)", l.name, len(value))
		}
		v = append(v, void{span{offsetOf(k), offsetOf(value[:8])}, string(value[8:])})
		return nil
	})
	if err == nil && l.health.live.Load() {
		l.lost.Store(&v) // they come about while a store is opened only
	}
	return v, err
}
