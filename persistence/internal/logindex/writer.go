package logindex

import (
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// A run is full at fullBatches if it also has fullBytes, and at maxBatches in any case. So its
// directory, which a read decodes whole, has between 4 and 70 KiB.
const (
	fullBytes   = 1 << 20
	fullBatches = 256
	maxBatches  = 4096
)

// Full reports whether a run of that size takes no more batches.
func Full(batches int, bytes int64) bool {
	return batches >= maxBatches || batches >= fullBatches && bytes >= fullBytes
}

// A Writer gathers so much for one write.
const (
	bufferBytes  = 256 << 10
	bufferFrames = 512
)

// Writer appends packed runs to segments, which the caller fsyncs. After an error it needs a Reset.
type Writer struct {
	segs   *segment.Log
	rows   []Row
	bytes  int64
	frames []segment.Frame // not yet written
	owners []int           // the row of each frame
	buffer []byte          // their payloads
}

// Reset begins a run in segs.
func (w *Writer) Reset(segs *segment.Log) {
	*w = Writer{segs: segs, rows: w.rows[:0], frames: w.frames[:0], owners: w.owners[:0], buffer: w.buffer[:0]}
}

// Refer adds a batch that stays where it is.
func (w *Writer) Refer(row Row) {
	w.rows = append(w.rows, row)
	w.bytes += int64(row.At.Bytes)
}

// Copy adds a batch and its payload, which it does not keep.
func (w *Writer) Copy(row Row, payload []byte) error {
	row.At = segment.Place{Bytes: uint32(len(payload))}
	w.Refer(row)
	flush := len(w.buffer)+len(payload) >= bufferBytes || len(w.frames)+1 == bufferFrames
	if !flush {
		w.buffer = append(w.buffer, payload...)
		payload = w.buffer[len(w.buffer)-len(payload):]
	}
	w.owners = append(w.owners, len(w.rows)-1)
	w.frames = append(w.frames, segment.Frame{
		Kind: segment.Batch, Base: row.Base, Count: uint32(row.Last - row.Base + 1), MaxTime: row.MaxTime,
		Entry: row.Index, Term: row.Term, Type: row.Type, Payload: payload,
	})
	if !flush {
		return nil
	}
	_, err := w.Flush()
	return err
}

// Takes reports whether the run can go on with a batch that begins at base.
func (w *Writer) Takes(base record.Offset) bool {
	n := len(w.rows)
	return n == 0 || w.rows[n-1].Last+1 == base && !Full(n, w.bytes)
}

// Flush writes the payloads, and returns the rows of the run so far.
func (w *Writer) Flush() ([]Row, error) {
	err := w.segs.Append(w.frames)
	for i, row := range w.owners {
		w.rows[row].At = w.frames[i].At
	}
	clear(w.frames)
	w.frames, w.owners, w.buffer = w.frames[:0], w.owners[:0], w.buffer[:0]
	return w.rows, err
}

// Finish writes the directory of a run that has rows, and begins the next run.
func (w *Writer) Finish() (Run, error) {
	rows, err := w.Flush()
	if err != nil {
		return Run{}, err
	}
	r := Summarize(rows...)
	w.buffer = appendRows(w.buffer, rows)
	directory := []segment.Frame{{Kind: segment.Directory, Base: r.Last, Count: 1, Payload: w.buffer}}
	if err := w.segs.Append(directory); err != nil {
		return Run{}, err
	}
	r.Directory = directory[0].At
	r.refer(r.Directory, r.Last)
	w.Reset(w.segs)
	return r, nil
}
