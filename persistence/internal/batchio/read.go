// Package batchio reads, verifies and patches the batches that an index points to. It keeps no state.
package batchio

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// ErrTrimmed answers a read of what was given back.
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
			return out, fmt.Errorf("read %s at %d: %w", l.Name, e.Base, index.ErrCut)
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
	if e.Index == 0 || l.Cuts.Count() == 0 {
		return false
	}
	if e.Base >= l.Next() {
		return true
	}
	now, ok, err := l.Find(e.Base)
	return err == nil && ok && (now.Base != e.Base || now.Last != e.Last || now.Index != e.Index || now.Term != e.Term)
}
