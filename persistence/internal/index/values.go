package index

import (
	"cmp"
	"errors"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
)

// A log's index in Badger has values of two kinds, both under their last offset: the entry of a
// single batch (internal/layout), and a run of many (internal/logindex). This file reads them alike.

// Expand calls fn for the batches of one index value that end at from or later. A single batch
// comes with that value, which may hold its payload.
func (l *Log) Expand(kv layout.KV, from record.Offset, fn func(e layout.Entry, value []byte) error) error {
	last := keys.OffsetOf(kv.Key)
	if !logindex.IsRun(kv.Value) {
		e, _, err := layout.DecodeEntry(kv.Key, kv.Value)
		if err != nil {
			return l.Lacks(from, last+1, err.Error())
		}
		return fn(e, kv.Value)
	}
	r, err := logindex.Decode(kv.Value, last)
	if err != nil {
		return l.Lacks(from, last+1, err.Error())
	}
	rows := r.Rows
	if r.Packed() {
		rows, err = l.SegsOf(r.Directory.Segment).Read(r.Directory, nil)
		defer record.PutBuffer(rows)
	}
	if err == nil {
		err = r.Each(rows, from, func(row logindex.Row) error { return fn(layout.RowEntry(row), nil) })
		if !errors.Is(err, logindex.ErrCorrupt) {
			return err
		}
	}
	return l.Lacks(max(from, r.Base), last+1, BadDirectory+err.Error())
}

const BadDirectory = "the directory of their run is unreadable: "

// expandLive is Expand for readers, under whom retention may delete a run's directory.
func (l *Log) expandLive(kv layout.KV, from record.Offset, fn func(e layout.Entry, value []byte) error) error {
	err := l.Expand(kv, from, fn)
	if health.IsDamage(err) && logindex.IsRun(kv.Value) && keys.OffsetOf(kv.Key) < l.Start() {
		return nil
	}
	return err
}

// ScanEntries calls fn for the stored batches from the one that holds from on, as Expand does.
func (l *Log) ScanEntries(g *Generation, from record.Offset, fn func(e layout.Entry, value []byte) error) error {
	return l.ScanStored(g, from, func(kv layout.KV, from record.Offset) error { return l.expandLive(kv, from, fn) })
}

// ScanValues calls fn for the index values from the one that holds from on, until it returns badgerdb.ErrStop
// or fails. It reads no directory. An offset that Badger lacks is an *ErrDamaged that nobody was
// told of: a truncation during the scan looks the same.
func (l *Log) ScanValues(from record.Offset, fn func(x layout.IndexValue, from record.Offset) error) error {
	end := l.storedEnd()
	gaps, err := l.OffsetGaps()
	if err != nil {
		return err
	}
	next, begun := from, false
	missing := func(to record.Offset) error {
		if at := gaps.Past(next); at < to {
			return l.Lacks(at, to, ErrNoEntry.Error())
		}
		return nil
	}
	err = l.ScanStored(l.gen.Load(), from, func(kv layout.KV, from record.Offset) error {
		x, err := layout.DecodeValue(kv.Key, kv.Value)
		if err != nil {
			return l.Lacks(next, keys.OffsetOf(kv.Key)+1, err.Error())
		}
		if err := missing(x.Base); err != nil {
			return err
		}
		if begun && x.Base < next && !logindex.IsRun(x.Value) {
			return l.Lacks(x.Base, next, "overlapping index entries")
		}
		next, begun = x.Last+1, true
		return fn(x, from)
	})
	if err == nil {
		return missing(end)
	}
	return badgerdb.IgnoreStop(err)
}

// storedEnd is the offset up to which Badger has the index. The rest is in memory.
func (l *Log) storedEnd() record.Offset {
	end := l.Next() // first: what is not in memory later is in Badger
	if memory := l.Memory.From(0, 1); len(memory) > 0 {
		end = min(end, memory[0].Base)
	}
	return end
}

// EntryAt returns the first stored batch that ends at offset or later, and the index value that has
// it. The key is nil if there is none.
func (l *Log) EntryAt(offset record.Offset) (e layout.Entry, kv layout.KV, err error) {
	err = l.ScanStored(l.gen.Load(), offset, func(found layout.KV, from record.Offset) error {
		return l.expandLive(found, from, func(first layout.Entry, _ []byte) error {
			e, kv = first, layout.Clone(found)
			return badgerdb.ErrStop
		})
	})
	return e, kv, badgerdb.IgnoreStop(err)
}

// lastBatch returns the last stored batch that ends before to and has a Raft index below index.
func (l *Log) lastBatch(to record.Offset, index uint64) (last layout.Entry, ok bool, err error) {
	for {
		g, moves := l.gen.Load(), l.Editor.moves.Load()
		last, ok, err = l.lastUnder(keys.Log(l.GID, keys.Batches), layout.Span{First: g.end(), Next: to}, index)
		if !ok && err == nil && g != nil {
			last, ok, err = l.lastUnder(keys.GenerationPrefix(l.GID, g.Number), layout.Span{First: 0, Next: to}, index)
		}
		if g == l.gen.Load() && (err == nil || moves == l.Editor.moves.Load()) {
			return last, ok, l.Lasting(err)
		}
	}
}

// lastUnder is lastBatch for the batches under one key prefix that end within a span.
func (l *Log) lastUnder(prefix []byte, within layout.Span, index uint64) (last layout.Entry, ok bool, err error) {
	if within.Next <= within.First {
		return last, false, nil
	}
	search := func(k, v []byte) error {
		if x, err := layout.DecodeValue(k, v); err == nil && (x.Base >= within.Next || x.FirstIndex >= index) {
			return nil
		}
		return l.expandLive(layout.KV{Key: k, Value: v}, within.First, func(e layout.Entry, _ []byte) error {
			if e.Last < within.Next && e.Index < index {
				last, ok = e, true
			}
			return nil
		})
	}
	txn := l.KV.View() // one, since packing merges values
	defer txn.Close()
	// A run that ends beyond the span may begin in it.
	err = badgerdb.IgnoreStop(txn.Scan(prefix, keys.AppendOffset(prefix, within.Next), func(k, v []byte) error {
		if !logindex.IsRun(v) {
			return badgerdb.ErrStop
		}
		return cmp.Or(search(k, v), badgerdb.ErrStop)
	}))
	for to := within.Next; !ok && err == nil && to > within.First; {
		k, v, failed := txn.LastKeyTo(prefix, keys.AppendOffset(prefix, to-1))
		if failed != nil || k == nil || keys.OffsetOf(k) < within.First {
			return last, false, failed
		}
		to, err = keys.OffsetOf(k), search(k, v)
	}
	return last, ok, err
}
