package batchio

import (
	"cmp"
	"errors"
	"fmt"
	"sync"

	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// runMax is how many batches are read with one call of the system.
const runMax = 256

// inlineBuffer is the buffer that batches which lie in Badger are gathered in.
const inlineBuffer = 64 << 10

// run is a sequence of batches in segments that are read together.
type run struct {
	entries []layout.Entry
	places  []segment.Place
	bytes   int
	files   *FileBatches // nil: all batches are copied
}

var runs = sync.Pool{New: func() any { return new(run) }}

func (r *run) add(e layout.Entry) {
	r.entries, r.places = append(r.entries, e), append(r.places, e.At)
	r.bytes += e.Bytes
}

// read appends the batches of r to buf, and empties r.
func (r *run) read(l *index.Log, buf []byte) ([]byte, error) {
	if len(r.places) == 0 {
		return buf, nil
	}
	out, bad, err := r.collect(l, buf)
	if err != nil {
		e := r.entries[bad]
		if e.Last < l.Start() {
			err = fmt.Errorf("read %s at %d: %w", l.Name, e.Base, ErrTrimmed)
		} else {
			err = l.Lacks(e.Base, e.Last+1, err.Error())
		}
	}
	r.entries, r.places, r.bytes = r.entries[:0], r.places[:0], 0
	return out, err
}

// ReadBatches implements persistence.Log.ReadBatches. entries, unless nil, gets what was read;
// files, unless nil, gets the large batches in place of buf.
func ReadBatches(l *index.Log, from, to record.Offset, max int, buf []byte, entries *[]layout.Entry, files *FileBatches) ([]byte, error) {
	before, filesBefore := len(buf), files.Len()
	for {
		seen := l.Version()
		out, err := readOnce(l, from, to, max, buf, entries, files)
		if err == nil || !l.ChangedSince(seen) || errors.Is(err, index.ErrTruncated) {
			return out, l.Lasting(err)
		}
		buf = out[:before] // a rewriting, a cut or a packing was finished meanwhile
		files.Truncate(filesBefore)
		if entries != nil {
			*entries = (*entries)[:0]
		}
	}
}

func readOnce(l *index.Log, from, to record.Offset, max int, buf []byte, entries *[]layout.Entry, files *FileBatches) ([]byte, error) {
	if from < l.Start() {
		return buf, fmt.Errorf("read %s at %d: %w", l.Name, from, ErrTrimmed)
	}
	r := runs.Get().(*run)
	defer runs.Put(r)
	r.files = files
	before := len(buf) + files.Bytes()
	full := false
	fits := func(e layout.Entry) bool {
		grown := len(buf) + files.Bytes() - before + r.bytes
		full = e.Last >= to || grown > 0 && grown+e.Bytes > max
		if !full && entries != nil {
			*entries = append(*entries, e)
		}
		return !full
	}
	from, err := readStored(l, from, to, max, &buf, r, fits)
	for err == nil && !full && from < to {
		memory := l.Memory.From(from, runMax)
		if len(memory) == 0 || memory[0].Base > from {
			// What was in memory when the stored part ended may be stored by now. If it
			// is not, nothing lies in between.
			at := from
			if from, err = readStored(l, from, to, max, &buf, r, fits); from > at || err != nil || full {
				continue
			}
			if len(memory) == 0 {
				break
			}
		}
		for _, e := range memory {
			if !fits(e) {
				break
			}
			r.add(e)
			from = e.Last + 1
		}
		buf, err = r.read(l, buf)
	}
	if health.IsDamage(err) && from < l.Start() {
		err = fmt.Errorf("read %s at %d: %w", l.Name, from, ErrTrimmed)
	}
	return buf, err
}

// readStored reads what Badger knows, and returns where it ended.
func readStored(l *index.Log, from, to record.Offset, limit int, buf *[]byte, r *run, fits func(layout.Entry) bool) (record.Offset, error) {
	cut := l.Truncations.Count()
	end := min(to, l.Next())
	if memory := l.Memory.From(0, 1); len(memory) > 0 {
		end = min(end, max(memory[0].Base, from))
	}
	var failed error
	_, err := l.Walk(from, end, cut, func(e layout.Entry, v []byte) (bool, error) {
		if !fits(e) {
			return false, nil
		}
		from = e.Last + 1
		if e.At.Segment != 0 {
			r.add(e)
			if len(r.places) == runMax {
				*buf, failed = r.read(l, *buf)
			}
			return failed == nil, nil
		}
		if *buf, failed = r.read(l, *buf); failed != nil {
			return false, nil
		}
		if !layout.Intact(v) {
			failed = l.Lacks(e.Base, e.Last+1, "batch checksum mismatch in Badger")
			return false, nil
		}
		inline := layout.InlineOf(v)
		if cap(*buf) == 0 {
			*buf = record.GetBuffer(max(len(inline), min(limit, inlineBuffer)))
		}
		*buf = append(*buf, inline...)
		return true, nil
	})
	if failed != nil {
		return from, failed
	}
	*buf, failed = r.read(l, *buf)
	return from, cmp.Or(failed, err)
}
