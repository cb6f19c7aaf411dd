package index

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/record"
)

// Entries calls fn for every batch from the one that holds offset from, in
// order, until it answers false. No payload is read. An offset that should be
// there and is not is damage.
func (l *Log) Entries(from record.Offset, fn func(layout.Entry) bool) error {
	from = max(from, l.Start())
	truncations := l.Truncations.number.Load()
	end := l.Next() // first: what is not in memory later is in Badger
	memory := l.Memory.From(0, math.MaxInt)
	if len(memory) > 0 {
		end = memory[0].Base
	}
	want, err := l.Walk(from, end, truncations, func(e layout.Entry, _ []byte) (bool, error) { return fn(e), nil })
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

// Walk gives fn the entries of Badger below end, each with its value, which is valid until fn
// returns. The answer is below end when fn wants no more. truncations is Truncations.Count as it was
// when the log ended at end.
func (l *Log) Walk(from, end record.Offset, truncations uint64, fn func(e layout.Entry, value []byte) (bool, error)) (want record.Offset, err error) {
	begun := false
	for {
		g, moves := l.gen.Load(), l.Editor.moves.Load()
		want, err = l.walkIn(g, from, end, func(e layout.Entry, value []byte) (bool, error) {
			if begun && e.Base < from {
				e.Base = from // the batch before it was given, and has been dropped since
			}
			begun, from = true, e.Last+1
			return fn(e, value)
		})
		switch {
		case err == nil:
			return want, nil
		case l.Truncations.since(truncations):
			// What was looked for may have lost; what is below it is there.
			truncations = l.Truncations.number.Load()
			end = min(end, l.Next())
			memory := l.Memory.From(0, 1) // what came in its place may be there only
			if from > end || len(memory) > 0 && memory[0].Base < end {
				return 0, fmt.Errorf("read %s at %d: %w", l.Name, from, ErrTruncated)
			}
		case g == l.gen.Load() && moves == l.Editor.moves.Load():
			return want, l.Lasting(err)
		}
		// A rewriting, a packing or a truncation was finished meanwhile: on with what counts now.
	}
}

// walkIn is Walk as long as g counts.
func (l *Log) walkIn(g *Generation, from, end record.Offset, fn func(e layout.Entry, value []byte) (bool, error)) (want record.Offset, err error) {
	if from >= end {
		return end, nil
	}
	want = -1 // the base of the next batch; the first may begin before from
	gaps, err := l.OffsetGaps()
	if err != nil {
		return 0, err
	}
	skip := func(to record.Offset) error {
		at := max(want, from)
		if at = gaps.Past(at); at < to {
			if l.Start() > at {
				return nil // trimmed meanwhile
			}
			return l.Lacks(at, to, ErrNoEntry.Error())
		}
		return nil
	}
	err = l.ScanEntries(g, from, func(e layout.Entry, v []byte) error {
		if e.Base >= end {
			return badgerdb.ErrStop
		}
		if want < 0 && e.Base > from || want >= 0 && e.Base != want {
			if want >= 0 && e.Base < want {
				return l.Lacks(e.Base, want, "overlapping index entries")
			}
			if err := skip(e.Base); err != nil {
				return err
			}
		}
		want = e.Last + 1
		more, err := fn(e, v)
		if err == nil && !more {
			want, err = -2, badgerdb.ErrStop
		}
		return err
	})
	switch {
	case errors.Is(err, badgerdb.ErrStop) && want == -2:
		return -1, nil
	case err != nil && !errors.Is(err, badgerdb.ErrStop):
		return 0, err
	}
	if max(want, from) < end {
		if err := skip(end); err != nil {
			return 0, err
		}
	}
	return end, nil
}

var ErrNoEntry = errors.New("missing from the index in Badger")

func (l *Log) OffsetGaps() (v layout.OffsetGaps, err error) {
	if known := l.lost.Load(); known != nil {
		return *known, nil
	}
	prefix := keys.Log(l.GID, keys.OffsetGaps)
	err = l.KV.Scan(prefix, prefix, func(k, value []byte) error {
		if len(value) < 8 {
			return fmt.Errorf("log %s: corrupt offset gap record (%d bytes)", l.Name, len(value))
		}
		v = append(v, layout.OffsetGap{Span: layout.Span{First: keys.OffsetOf(k), Next: keys.OffsetOf(value[:8])}, Why: string(value[8:])})
		return nil
	})
	if err == nil && l.Health.Live.Load() {
		l.lost.Store(&v) // they come about while a store is opened only
	}
	return v, err
}

// Find returns the first batch that ends at from or behind it; ok is false when
// there is none below the end.
func (l *Log) Find(from record.Offset) (e layout.Entry, ok bool, err error) {
	err = l.Entries(from, func(found layout.Entry) bool {
		e, ok = found, true
		return false
	})
	return e, ok, err
}

// Before returns the last batch that ends before to; ok is false when none is
// kept.
func (l *Log) Before(to record.Offset) (e layout.Entry, ok bool, err error) {
	if err := l.Queue.FlushLazyOf(keys.Log(l.GID, keys.Batches)); err != nil {
		return e, false, err
	}
	for _, e := range slices.Backward(l.Memory.From(0, math.MaxInt)) {
		if e.Last < to {
			return e, true, nil
		}
	}
	return l.lastBatch(to, math.MaxUint64)
}
