package tierstore

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

// An object is a frame for each block, one for the footer, and a trailer.
const (
	// MaxObjectBytes bounds the batches of an object, unless one is larger. An object is built in
	// memory; this and blockBytes leave room in the buffer pool's sizes.
	MaxObjectBytes = 30 << 20
	// MinObjectBytes is the lowest bound that an upload is given instead.
	MinObjectBytes = 1 << 20
	// blockBytes is what a consumer takes of a partition in one fetch, by default. A reader goes by the footer.
	blockBytes = 1<<20 - 4<<10

	objectMagic  = "SLT1"
	trailerBytes = 8 + len(objectMagic)
)

// Aborted is an aborted transaction, from its first record to its marker.
type Aborted struct {
	Producer int64         `json:"producer"`
	First    record.Offset `json:"first"`
	Last     record.Offset `json:"last"`
}

type footer struct {
	Blocks  []block   `json:"blocks"`
	Aborted []Aborted `json:"aborted,omitempty"` // all that overlap the object, by marker

	// A footer that stands in for a damaged one has its error, and no Aborted.
	cause     error
	rebuiltAt time.Time
}

func (f *footer) memory() int64 { return int64(256 + 56*len(f.Blocks) + 24*len(f.Aborted)) }

// block is the unit of reading and caching.
type block struct {
	Span
	At        int64 `json:"at"`
	Size      int64 `json:"size"`
	FirstTime int64 `json:"firstTime"` // of its first batch

	rebuilt     bool // it is not from the stored footer
	abortedLost bool // and may have transactional batches
}

// timeAt estimates the timestamp at an offset. The block of a merged object may span days, so there it interpolates.
func (b block) timeAt(offset record.Offset, of level) int64 {
	if of == uploaded || b.FirstTime < 0 || offset <= b.First {
		return b.FirstTime
	}
	return b.FirstTime + int64(float64(b.MaxTime-b.FirstTime)*float64(offset-b.First)/float64(b.End-1-b.First))
}

// batches are the content of a block, in a pooled buffer.
type batches []byte

func (b batches) memory() int64 { return int64(cap(b)) }

// all yields the batches, which getBlock or the log has checked.
func (b batches) all(yield func(record.Batch) bool) {
	for len(b) > 0 {
		size := record.Batch(b).Size()
		if !yield(record.Batch(b[:size])) {
			return
		}
		b = b[size:]
	}
}

func (f files) objectFramer(id FileID) (framer, error) {
	in, err := f.tier.incarnation(id.Incarnation)
	return framer{f.name(id, ""), in.Cipher}, err
}

// batchSource is what an object is built from.
type batchSource interface {
	Read(from, to record.Offset, limit int, buf []byte) ([]byte, error)
	Aborted(from, to record.Offset) []Aborted
}

// draft is an object whose footer is not written yet, so it has no Size.
type draft struct {
	Extent
	blocks []byte
	index  footer
}

// buildObject appends to buf the blocks of at most limit bytes of the batches in [from, to).
// It updates Last and Gaps of m.
func (f files) buildObject(buf []byte, id FileID, log batchSource, from, to record.Offset, limit int64, m *Manifest) (draft, error) {
	o := Extent{ID: id, Span: Span{First: from, End: from, MaxTime: -1}}
	frames, err := f.objectFramer(id)
	if err != nil {
		return draft{}, err
	}
	var index footer
	for o.End < to && o.Bytes < limit {
		at := len(buf)
		if buf, err = log.Read(o.End, to, int(min(blockBytes, limit-o.Bytes)), buf); err != nil {
			return draft{}, err
		}
		b := block{Span: Span{First: o.End, Bytes: int64(len(buf) - at), MaxTime: -1}, At: int64(at)}
		if b.Bytes == 0 || o.Bytes > 0 && o.Bytes+b.Bytes > limit {
			buf = buf[:at]
			break
		}
		b.FirstTime = record.Batch(buf[at:]).MaxTimestamp()
		var uncompressed int64
		for batch := range batches(buf[at:]).all {
			b.End, b.MaxTime = batch.LastOffset()+1, max(b.MaxTime, batch.MaxTimestamp())
			if batch.MaxTimestamp() < 0 {
				o.Age = time.Now().UnixMilli()
			}
			m.Gaps.Batch(batch)
			if !IsGap(batch) {
				*m.Last = IDOf(batch)
			}
			if batch.Codec() == record.None {
				uncompressed += int64(len(batch))
			}
		}
		buf = frames.seal(buf, at, f.tier.o.Compress && uncompressed > b.Bytes/4)
		b.Size = int64(len(buf) - at)
		index.Blocks = append(index.Blocks, b)
		o.add(b.Span)
	}
	if o.Bytes == 0 {
		return draft{}, fmt.Errorf("the log has no batch between offsets %d and %d", from, to)
	}
	if dated, ok := log.(DatedLog); ok {
		o.Stored = dated.StoredAt(o.End - 1)
	}
	index.Aborted, o.FooterAt, o.Age = log.Aborted(o.First, o.End), int64(len(buf)), max(o.Age, o.MaxTime)
	return draft{o, buf, index}, nil
}

// storeObject adds the footer to d, and uploads it. inFooter may be nil.
func (f files) storeObject(ctx context.Context, d draft, inFooter *Manifest) (Extent, error) {
	o := d.Extent
	frames, err := f.objectFramer(o.ID)
	if err != nil {
		return o, err
	}
	data, err := frames.appendDocument(d.blocks, storedFooter{d.index, inFooter})
	if err != nil {
		return o, err
	}
	data = append(binary.BigEndian.AppendUint64(data, uint64(o.FooterAt)), objectMagic...)
	o.Size = int64(len(data))
	if err := throttle(ctx, f.tier.copyRate, len(data)); err != nil {
		return o, err
	}
	return o, f.tier.put(ctx, f.objectName(o), data)
}

func (f files) checkFooterSize(o Extent) error {
	if size := o.Size - o.FooterAt; o.FooterAt < 0 || size <= int64(trailerBytes) || size > maxDocumentBytes {
		return fmt.Errorf("%s: %w: a footer of %d bytes", f.objectName(o), ErrDamaged, size)
	}
	return nil
}

func (f files) getFooter(ctx context.Context, o Extent) (*footer, error) {
	if err := f.checkFooterSize(o); err != nil {
		return nil, err
	}
	data := make([]byte, o.Size-o.FooterAt)
	if err := f.tier.readAt(ctx, f.objectName(o), data, o.FooterAt); err != nil {
		return nil, err
	}
	return f.openFooter(o, data)
}

// openFooter decodes the bytes of o from FooterAt on. It takes over their buffer.
func (f files) openFooter(o Extent, data []byte) (*footer, error) {
	frames, err := f.objectFramer(o.ID)
	if err != nil {
		return nil, err
	}
	name, index := f.objectName(o), new(footer)
	if err := frames.openDocument(data[:len(data)-trailerBytes], o.FooterAt, index); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if !index.covers(o) {
		return nil, fmt.Errorf("%s: %w: its footer does not match the manifest", name, ErrDamaged)
	}
	return index, nil
}

// covers reports whether the blocks make up o without a gap.
func (f *footer) covers(o Extent) bool {
	offset, at := o.First, int64(0)
	for _, b := range f.Blocks {
		if b.First != offset || b.At != at || min(b.Size, b.Bytes) <= 0 || max(b.Size, b.Bytes) > math.MaxInt32 {
			return false
		}
		offset, at = b.End, at+b.Size
	}
	return offset == o.End && at == o.FooterAt
}

// getRange downloads a part of o into a pooled buffer, within the rate limit.
func (f files) getRange(ctx context.Context, o Extent, at, size int64) ([]byte, error) {
	if err := throttle(ctx, f.tier.fetchRate, int(size)); err != nil {
		return nil, err
	}
	data := record.GetBuffer(int(size))[:size]
	if err := f.tier.readAt(ctx, f.objectName(o), data, at); err != nil {
		record.PutBuffer(data)
		return nil, err
	}
	return data, nil
}

func (f files) getBlock(ctx context.Context, o Extent, b block) (batches, error) {
	data, err := f.getRange(ctx, o, b.At, b.Size)
	if err != nil {
		return nil, err
	}
	return f.openBlock(o, b, data)
}

// openBlock verifies and decodes the frame of b. It takes over its buffer.
func (f files) openBlock(o Extent, b block, data []byte) (batches, error) {
	frames, err := f.objectFramer(o.ID)
	if err != nil {
		return nil, err
	}
	name := f.objectName(o)
	if data, err = frames.open(data, b.At, int(b.Bytes)); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	var last record.Batch
	for rest := data; len(rest) > 0 && err == nil; {
		last, rest, err = record.Split(rest)
	}
	if last == nil || last.LastOffset()+1 != b.End {
		return nil, fmt.Errorf("%s: %w: the block at byte %d does not match the footer", name, ErrDamaged, b.At)
	}
	return data, nil
}
