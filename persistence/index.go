package persistence

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// A log's index in Badger has values of two kinds, both under their last offset: the entry of a
// single batch (entry.go), and a run of many (internal/logindex). This file reads them alike.

func (e Entry) row() logindex.Row {
	e.at.Bytes = uint32(e.Bytes)
	return logindex.Row{Base: e.Base, Last: e.Last, MaxTime: e.MaxTime, Index: e.Index, Term: e.Term, Type: e.Type, At: e.at}
}

func rowEntry(r logindex.Row) Entry {
	return Entry{Base: r.Base, Last: r.Last, Bytes: int(r.At.Bytes), MaxTime: r.MaxTime, Index: r.Index, Term: r.Term, Type: r.Type, at: r.At}
}

// indexValue is one key of an index with its summary. A single batch is summarized as a run of one.
type indexValue struct {
	KV
	logindex.Run
}

// decodeValue returns a value that points into k and v.
func decodeValue(k, v []byte) (indexValue, error) {
	if logindex.IsRun(v) {
		r, err := logindex.Decode(v, offsetOf(k))
		return indexValue{KV{k, v}, r}, err
	}
	e, _, err := decodeEntry(k, v)
	return indexValue{KV{k, v}, logindex.Summarize(e.row())}, err
}

// clone returns kv for use after the scan that found it.
func (kv KV) clone() KV { return KV{bytes.Clone(kv.Key), bytes.Clone(kv.Value)} }

// expand calls fn for the batches of one index value that end at from or later. A single batch
// comes with that value, which may hold its payload.
func (l *Log) expand(kv KV, from record.Offset, fn func(e Entry, value []byte) error) error {
	last := offsetOf(kv.Key)
	if !logindex.IsRun(kv.Value) {
		e, _, err := decodeEntry(kv.Key, kv.Value)
		if err != nil {
			return l.lacks(from, last+1, err.Error())
		}
		return fn(e, kv.Value)
	}
	r, err := logindex.Decode(kv.Value, last)
	if err != nil {
		return l.lacks(from, last+1, err.Error())
	}
	rows := r.Rows
	if r.Packed() {
		rows, err = l.segsOf(r.Directory.Segment).Read(r.Directory, nil)
		defer record.PutBuffer(rows)
	}
	if err == nil {
		err = r.Each(rows, from, func(row logindex.Row) error { return fn(rowEntry(row), nil) })
		if !errors.Is(err, logindex.ErrCorrupt) {
			return err
		}
	}
	return l.lacks(max(from, r.Base), last+1, badDirectory+err.Error())
}

const badDirectory = "the directory of their run is unreadable: "

// expandLive is expand for readers, under whom retention may delete a run's directory.
func (l *Log) expandLive(kv KV, from record.Offset, fn func(e Entry, value []byte) error) error {
	err := l.expand(kv, from, fn)
	if isDamage(err) && logindex.IsRun(kv.Value) && offsetOf(kv.Key) < l.Start() {
		return nil
	}
	return err
}

// scanEntries calls fn for the stored batches from the one that holds from on, as expand does.
func (l *Log) scanEntries(g *generation, from record.Offset, fn func(e Entry, value []byte) error) error {
	return l.scanStored(g, from, func(kv KV, from record.Offset) error { return l.expandLive(kv, from, fn) })
}

// scanValues calls fn for the index values from the one that holds from on, until it returns errStop
// or fails. It reads no directory. An offset that Badger lacks is an *ErrDamaged that nobody was
// told of: a truncation during the scan looks the same.
func (l *Log) scanValues(from record.Offset, fn func(x indexValue, from record.Offset) error) error {
	end := l.storedEnd()
	voids, err := l.voids()
	if err != nil {
		return err
	}
	next, begun := from, false
	missing := func(to record.Offset) error {
		if at := voids.past(next); at < to {
			return l.lacks(at, to, errNoEntry.Error())
		}
		return nil
	}
	err = l.scanStored(l.gen.Load(), from, func(kv KV, from record.Offset) error {
		x, err := decodeValue(kv.Key, kv.Value)
		if err != nil {
			return l.lacks(next, offsetOf(kv.Key)+1, err.Error())
		}
		if err := missing(x.Base); err != nil {
			return err
		}
		if begun && x.Base < next && !logindex.IsRun(x.Value) {
			return l.lacks(x.Base, next, "overlapping index entries")
		}
		next, begun = x.Last+1, true
		return fn(x, from)
	})
	if err == nil {
		return missing(end)
	}
	return ignoreStop(err)
}

// storedEnd is the offset up to which Badger has the index. The rest is in memory.
func (l *Log) storedEnd() record.Offset {
	end := l.Next() // first: what is not in memory later is in Badger
	if memory := l.memoryFrom(0, 1); len(memory) > 0 {
		end = min(end, memory[0].Base)
	}
	return end
}

// entryAt returns the first stored batch that ends at offset or later, and the index value that has
// it. The key is nil if there is none.
func (l *Log) entryAt(offset record.Offset) (e Entry, kv KV, err error) {
	err = l.scanStored(l.gen.Load(), offset, func(found KV, from record.Offset) error {
		return l.expandLive(found, from, func(first Entry, _ []byte) error {
			e, kv = first, found.clone()
			return errStop
		})
	})
	return e, kv, ignoreStop(err)
}

// lastBatch returns the last stored batch that ends before to and has a Raft index below index.
func (l *Log) lastBatch(to record.Offset, index uint64) (last Entry, ok bool, err error) {
	for {
		g, moves := l.gen.Load(), l.editor.moves.Load()
		last, ok, err = l.lastUnder(logKey(l.gid, 'o'), span{g.end(), to}, index)
		if !ok && err == nil && g != nil {
			last, ok, err = l.lastUnder(generationPrefix(l.gid, g.number), span{0, to}, index)
		}
		if g == l.gen.Load() && (err == nil || moves == l.editor.moves.Load()) {
			return last, ok, l.lasting(err)
		}
	}
}

// lastUnder is lastBatch for the batches under one key prefix that end within a span.
func (l *Log) lastUnder(prefix []byte, within span, index uint64) (last Entry, ok bool, err error) {
	if within.next <= within.first {
		return last, false, nil
	}
	search := func(k, v []byte) error {
		if x, err := decodeValue(k, v); err == nil && (x.Base >= within.next || x.FirstIndex >= index) {
			return nil
		}
		return l.expandLive(KV{k, v}, within.first, func(e Entry, _ []byte) error {
			if e.Last < within.next && e.Index < index {
				last, ok = e, true
			}
			return nil
		})
	}
	txn := l.kv.versions.read() // one, since packing merges values
	defer txn.close()
	// A run that ends beyond the span may begin in it.
	err = ignoreStop(txn.scan(prefix, appendOffset(prefix, within.next), func(k, v []byte) error {
		if !logindex.IsRun(v) {
			return errStop
		}
		return cmp.Or(search(k, v), errStop)
	}))
	for to := within.next; !ok && err == nil && to > within.first; {
		k, v, failed := txn.lastKeyTo(prefix, appendOffset(prefix, to-1))
		if failed != nil || k == nil || offsetOf(k) < within.first {
			return last, false, failed
		}
		to, err = offsetOf(k), search(k, v)
	}
	return last, ok, err
}

// segsOf is where the segment with this number lies.
func (l *Log) segsOf(id uint32) *segment.Log {
	switch g := l.gen.Load(); {
	case logindex.Pack(id):
		return l.packs.segs
	case logindex.Shared(id):
		return l.dir.shared.Segments
	case g != nil && rewrittenSegment(id):
		return g.segs
	}
	return l.segs
}

func ignoreStop(err error) error {
	if errors.Is(err, errStop) {
		return nil
	}
	return err
}

func isDamage(err error) bool {
	_, is := errors.AsType[*ErrDamaged](err)
	return is
}
