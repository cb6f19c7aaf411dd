package batchio

import (
	"slices"
	"unsafe"

	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Batches are sent from their file if they lie next to each other and are this large,
// in all and on average: below that the system calls cost more than the copy.
const (
	zeroCopyRun   = 32 << 10
	zeroCopyBatch = 12 << 10
)

// FileBatch is a verified batch that a read has left in its segment file.
type FileBatch struct {
	// At is the position in the read's buffer before which the batch belongs.
	At int
	// Last is the last offset of its index entry, Records the number of its records.
	Last    record.Offset
	Records int

	place segment.Place
	span  *segment.Span
}

// Size is the number of its bytes.
func (b *FileBatch) Size() int { return int(b.place.Bytes) }

// Checksum is the CRC-32C of all its bytes.
func (b *FileBatch) Checksum() uint32 { return b.place.CRC }

// Send writes what a non-blocking socket takes of the batch from byte from on, by
// sendfile. After segment.ErrStale the rest must be read from the log.
func (b *FileBatch) Send(socket, from int) (int, error) {
	return b.span.Send(socket, b.place.Offset+int64(from), b.Size()-from)
}

// FileBatches collects what reads have left in files. It keeps those files open until
// Truncate(0). A nil one stays empty, and makes a read copy everything.
type FileBatches struct {
	// list is in the order of reading. Adjacent batches share one reference to their span,
	// which Truncate releases once.
	list []FileBatch
	// bytes is the sum of the sizes in list.
	bytes int
}

// Len is the number of batches.
func (f *FileBatches) Len() int {
	if f == nil {
		return 0
	}
	return len(f.list)
}

// Bytes is the sum of their sizes.
func (f *FileBatches) Bytes() int {
	if f == nil {
		return 0
	}
	return f.bytes
}

// Held is the memory that the list takes.
func (f *FileBatches) Held() int {
	if f == nil {
		return 0
	}
	return cap(f.list) * int(unsafe.Sizeof(FileBatch{}))
}

// From returns the batches after the first n.
func (f *FileBatches) From(n int) []FileBatch {
	if n == f.Len() {
		return nil
	}
	return slices.Clip(f.list[n:])
}

// Truncate releases all but the first n batches; n is what Len returned between two reads.
func (f *FileBatches) Truncate(n int) {
	rest := f.From(n)
	if rest == nil {
		return
	}
	for i, b := range rest {
		if f.bytes -= b.Size(); i == 0 || b.span != rest[i-1].span {
			b.span.Release()
		}
	}
	clear(rest)
	f.list = f.list[:n]
}

// collect is segment.Log.ReadAll for the batches of r, but leaves in their files those
// for which that pays.
func (r *run) collect(l *index.Log, buf []byte) (out []byte, bad int, err error) {
	if copied := r.files == nil || r.bytes < len(r.places)*zeroCopyBatch; copied && cap(buf)-len(buf) < r.bytes {
		buf = append(record.GetBuffer(len(buf)+r.bytes), buf...) // once, however scattered they are
	}
	for from := 0; from < len(r.places); {
		segs, to := l.SegsOf(r.places[from].Segment), from+segment.Adjacent(r.places[from:])
		// Batches in shared segments are small and lie between those of other logs, so they are
		// always copied, with one call for all of them.
		scattered := logindex.Shared(r.places[from].Segment)
		for scattered && to < len(r.places) && logindex.Shared(r.places[to].Segment) {
			to++
		}
		// Once the store has found damage, Pin verifies recent batches too: a read may have brought
		// the damaged bytes into the page cache, and sendfile would pass them on unchecked.
		if scattered || r.files == nil || !r.files.add(segs, r.entries[from:to], r.places[from:to], len(buf), !l.Health.SawDamage.Load()) {
			if buf, bad, err = segs.ReadAll(r.places[from:to], buf); err != nil {
				return buf, from + bad, err
			}
		}
		from = to
	}
	return buf, 0, nil
}

// add reports whether it has taken the adjacent batches; at is their FileBatch.At.
func (f *FileBatches) add(segs *segment.Log, entries []layout.Entry, places []segment.Place, at int, trust bool) bool {
	size := 0
	for _, p := range places {
		size += int(p.Bytes)
	}
	if size < max(zeroCopyRun, len(places)*zeroCopyBatch) {
		return false
	}
	span, err := segs.Pin(places, trust)
	if err != nil {
		return false // the copying read names the damage, if that is the cause
	}
	for _, e := range entries {
		b := FileBatch{At: at, Last: e.Last, Records: int(e.Last-e.Base) + 1, place: e.At, span: span}
		if index.RewrittenSegment(e.At.Segment) { // compaction leaves offsets without records
			if head := make([]byte, record.HeaderSize); span.Head(e.At, head) == nil {
				b.Records = int(record.Batch(head).Count())
			}
		}
		f.list = append(f.list, b)
	}
	f.bytes += size
	return true
}
