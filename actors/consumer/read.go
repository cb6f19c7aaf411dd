package consumer

import (
	"cmp"
	"errors"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Result is what there was of one Want.
type Result struct {
	Err error
	// Records are whole batches, the first of which holds From or comes after
	// it. They are valid until Free.
	Records []byte
	// Files are further batches, after ZeroCopy; each belongs before Records[At].
	Files []persistence.FileBatch
	// The places in the log, as they were before Records were read; -1 where
	// they are not known.
	HighWatermark, LastStable, LogStart record.Offset
	// Aborted are the aborted transactions that Records may be part of, for a
	// reader of what is committed.
	Aborted []partitionlog.Aborted
	// Diverging is where the log of the reader and this one part.
	Diverging *Diverging

	read traffic
}

// Count is the number of records in Records and Files.
func (r *Result) Count() int { return int(r.read.records) }

// Diverging says that a reader has records that this log has not: those behind
// End of the epoch.
type Diverging struct {
	Epoch int32
	End   record.Offset
}

// diverging says whether the reader's last epoch is one that this log does not
// have, or has ended before From.
func (w *Want) diverging() (*Diverging, error) {
	if w.LastEpoch < 0 {
		return nil, nil
	}
	epoch, end, err := w.Ref.EpochEnd(w.CurrentEpoch, w.LastEpoch)
	switch {
	case err != nil:
		return nil, err
	case epoch < 0 || end < 0:
		return nil, partition.ErrOffsetOutOfRange
	case epoch < w.LastEpoch || end < w.From:
		return &Diverging{epoch, end}, nil
	}
	return nil, nil
}

// Limit lowers MaxBytes for the Read that follows.
func (f *Fetch) Limit(maxBytes int) { f.o.MaxBytes = min(f.o.MaxBytes, maxBytes) }

// Read reads what there is, in the order of the wants: up to MaxBytes in all
// and a want's MaxBytes of each, but the first batch that is found is whole even
// if it alone exceeds them: a reader could never get past it otherwise. It may
// block on the disk.
func (f *Fetch) Read() []Result {
	f.unwatch()
	results := make([]Result, len(f.wants))
	left, room := f.o.MaxBytes, cmp.Or(f.copyMax, f.o.MaxBytes) // for all records, and for copied ones
	for next, copied := 0, 0; next < len(f.wants); {
		n, used, limit := 1, 0, min(left, room-copied)
		if f.helpers == nil && worthHelpers(copied, limit, len(f.wants)-next) {
			n, used = f.readInParallel(f.wants[next:], results[next:], limit)
		} else {
			used = f.one(&f.wants[next], &results[next], limit)
		}
		inFiles := bytesInFiles(results[next : next+n])
		next, left, copied = next+n, left-used, copied+used-inFiles
		if inFiles > 0 && f.copyMax > 0 { // the buffers that were meant for those bytes may be nearly empty
			copied = max(copied, (f.Held()-cap(f.buffer))/2)
		}
	}
	f.freeUnusedBuffer()
	return results
}

func (f *Fetch) freeUnusedBuffer() {
	if f.files != nil && len(f.buffer) == 0 {
		record.PutBuffer(f.buffer)
		f.buffer = nil
	}
}

// one fills r from w with at most left bytes, and says how many of them are
// used up.
func (f *Fetch) one(w *Want, r *Result, left int) int {
	*r = Result{HighWatermark: -1, LastStable: -1, LogStart: -1}
	if r.Diverging, r.Err = w.check(); r.Err != nil {
		return 0
	}
	// The last stable offset is never above the high watermark, also not for a
	// reader who looks while both move.
	r.LastStable = w.Ref.LastStable()
	r.HighWatermark, r.LogStart = max(w.Ref.HighWatermark(), r.LastStable), w.Ref.LogStart()
	end := f.o.end(r)
	want := min(w.MaxBytes, left)
	if r.Diverging != nil || w.Elsewhere || w.From >= end || want <= 0 && f.found {
		return 0
	}
	f.reserve(w, end, want)
	before, filesBefore, fileBytes := len(f.buffer), f.files.Len(), f.files.Bytes()
	buf, err := w.Ref.ReadCached(w.From, end, max(want, 0), f.buffer, f.files)
	if cap(buf) != cap(f.buffer) { // it had to grow
		f.full = append(f.full, f.buffer)
	}
	if err != nil {
		f.buffer = buf[:before]
		f.files.Truncate(filesBefore)
		*r = Result{Err: err, HighWatermark: -1, LastStable: -1, LogStart: -1}
		return 0
	}
	f.buffer = buf
	n := len(buf) - before + f.files.Bytes() - fileBytes
	if n > want && f.found {
		// The batch comes whole with another fetch, which begins with it.
		f.buffer = buf[:before]
		f.files.Truncate(filesBefore)
		if n > left {
			return left // no more fits
		}
		return 0
	}
	if n == 0 {
		return 0
	}
	r.Records, r.Files = buf[before:len(buf):len(buf)], f.files.From(filesBefore)
	for i := range r.Files {
		r.Files[i].At -= before
	}
	if f.o.Committed {
		if r.Aborted, err = w.Ref.AbortedIn(w.From, r.last()+1, false); err != nil {
			f.buffer, r.Records, r.Files, r.Aborted = buf[:before], nil, nil, nil
			f.files.Truncate(filesBefore)
			if !errors.Is(err, tierstore.ErrPending) {
				r.Err = err
			}
			return 0
		}
		r.stopAtLostMarker()
	}
	r.read.add(r.Records) // now, while they are in the CPU's cache
	r.read.addFiles(r.Files)
	f.found = true
	return n
}

// Buffers hold the records of several partitions, as far as these fit.
const (
	bufferMin = 16 << 10
	bufferMax = 1 << 20
)

// reserve makes room for what a read of w will probably bring.
func (f *Fetch) reserve(w *Want, end record.Offset, want int) {
	guess := want
	if records := w.Ref.LogEnd() - w.Ref.LocalStart(); records > 0 && w.From >= w.Ref.LocalStart() {
		each := w.Ref.Size()/int64(records) + 1
		if n := each*int64(end-w.From)*5/4 + record.HeaderSize; n < int64(guess) {
			guess = int(n)
		}
	}
	if cap(f.buffer)-len(f.buffer) >= guess {
		return
	}
	if len(f.buffer) > 0 {
		f.full = append(f.full, f.buffer)
	} else {
		record.PutBuffer(f.buffer)
	}
	f.buffer = record.GetBuffer(min(max(guess, bufferMin), bufferMax))
}

// lastOffset is the offset of the last record in batches.
func lastOffset(batches []byte) record.Offset {
	last := record.Offset(-1)
	for len(batches) > 0 {
		b, rest, err := record.Split(batches)
		if err != nil {
			return last
		}
		last, batches = b.LastOffset(), rest
	}
	return last
}

// Held is the memory that Read has taken, in bytes.
func (f *Fetch) Held() int {
	n := cap(f.buffer) + f.files.Held()
	for _, b := range f.full {
		n += cap(b)
	}
	for _, h := range f.helpers {
		n += h.Held()
	}
	return n
}

// Free gives the records back. Nobody may use them afterwards.
func (f *Fetch) Free() {
	f.unwatch()
	for _, b := range f.full {
		record.PutBuffer(b)
	}
	record.PutBuffer(f.buffer)
	for _, h := range f.helpers {
		h.Free()
	}
	f.buffer, f.full, f.helpers = nil, nil, nil
	f.files.Truncate(0)
}
