package tierstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/persistence/record"
)

// A block whose frame fails its checksum still has batches that pass their own. Those do not cover
// the file's identity, the base offset and the leader epoch. So a batch is served only if the footer
// is intact and the offsets lead to it from one end of the block, and its leader epoch is dropped.
// An encrypted block cannot be authenticated in parts, and is lost as a whole.

// unknownEpoch replaces the leader epoch of a salvaged batch.
const unknownEpoch = -1

// damage is what is wrong with the download of a piece. The zero value is nothing.
type damage struct {
	cause error
	// unreadable are the offsets whose batches are left out, in order. There may be none.
	unreadable []Span
	// abortedLost says that the piece may have transactions whose outcomes were in a damaged footer.
	abortedLost bool
}

// next returns the first unreadable offsets that end after from.
func (d damage) next(from record.Offset) (Span, bool) {
	for _, s := range d.unreadable {
		if s.End > from {
			return s, true
		}
	}
	return Span{}, false
}

// add appends verified batches that follow those below from, and returns their end.
func (c *content) add(from record.Offset, list []record.Batch) record.Offset {
	for _, b := range list {
		c.lose(from, b.BaseOffset())
		at := len(c.batches)
		c.batches, from = append(c.batches, b...), b.LastOffset()+1
		record.SetLeaderEpoch(c.batches[at:], unknownEpoch)
	}
	return from
}

func (c *content) lose(from, to record.Offset) {
	if from < to {
		c.unreadable = append(c.unreadable, Span{First: from, End: to})
	}
}

func isEOF(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }

// asDamage makes the error of a read match ErrDamaged if o is truncated, and not only its download.
func (f files) asDamage(ctx context.Context, o Extent, err error) error {
	if isEOF(err) && !errors.Is(err, ErrDamaged) && f.isTruncated(ctx, o) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

// getRemains downloads a part of o, with zeros for what a truncation has taken.
func (f files) getRemains(ctx context.Context, o Extent, at, size int64) ([]byte, error) {
	if err := throttle(ctx, f.tier.fetchRate, int(size)); err != nil {
		return nil, err
	}
	data := make([]byte, size)
	if err := f.asDamage(ctx, o, f.tier.readAt(ctx, f.objectName(o), data, at)); err != nil && !errors.Is(err, ErrDamaged) {
		return nil, err
	}
	return data, nil
}

// salvage returns the intact batches of a piece whose download has failed with cause. If there are none, it fails.
func (f files) salvage(ctx context.Context, p piece, cause error) (content, error) {
	o := p.object
	if cause = f.asDamage(ctx, o, cause); !errors.Is(cause, ErrDamaged) || f.checkFooterSize(o) != nil {
		return content{}, cause
	}
	data, err := f.getRemains(ctx, o, p.At, p.Size)
	if err != nil {
		return content{}, err
	}
	index := &footer{Blocks: []block{p.block}, Aborted: p.aborted}
	if readWhole(o) {
		index, err = f.openFooter(o, pooledCopy(data[o.FooterAt:]))
		if errors.Is(err, ErrDamaged) {
			index, err = f.rebuildFooter(o, data, err)
		}
	} else if !p.rebuilt {
		_, err = f.getFooter(ctx, o) // the file may have been replaced since its footer was cached
	}
	if err != nil {
		return content{}, cause
	}
	c := content{aborted: index.Aborted, damage: damage{cause: cause}}
	for _, b := range index.Blocks {
		f.salvageBlock(&c, o, b, data[b.At-p.At:][:b.Size])
	}
	if len(c.batches) == 0 {
		return content{}, cause
	}
	return c, nil
}

// salvageBlock adds to c what is left of a block.
func (f files) salvageBlock(c *content, o Extent, b block, frame []byte) {
	c.abortedLost = c.abortedLost || b.abortedLost
	if whole, err := f.openBlock(o, b, pooledCopy(frame)); err == nil {
		c.batches = append(c.batches, whole...)
		record.PutBuffer(whole)
		return
	}
	end := b.First
	if frames, err := f.objectFramer(o.ID); err == nil && frames.cipher == nil && !b.rebuilt {
		end = c.add(b.First, intactBatches(unverifiedPayload(frame, b.Bytes), b))
	}
	c.lose(end, b.End)
}

// unverifiedPayload returns as much as can be decoded of a frame with so many bytes of content.
func unverifiedPayload(frame []byte, size int64) []byte {
	payload := frame[:max(len(frame)-frameOverhead, 0)]
	if int64(len(payload)) == size { // the flags may be what is damaged
		return payload
	}
	r, err := compression.ZstdDecoder(uint64(2 * max(size, blockBytes)))(bytes.NewReader(payload))
	defer func() { _ = r.Close() }() // read only
	if err != nil {
		return nil
	}
	payload, _ = io.ReadAll(io.LimitReader(r, size)) // it ends at the damage, or has wrong bytes
	return payload
}

// intactBatches returns those of the content of b that pass their checksum, and whose offsets are
// confirmed by its start or its end. That also leaves out a batch that is part of a record's value.
func intactBatches(data []byte, b block) []record.Batch {
	head := followOffsets(data, b.First, b.End)
	if len(head.intact) > 0 && head.intact[0].BaseOffset() == b.First && head.intact[0].MaxTimestamp() != b.FirstTime {
		return nil // these are another block's
	}
	from := record.Offset(0) // the first batch may begin before the block
	if n := len(head.intact); n > 0 {
		from = head.intact[n-1].LastOffset() + 1
	}
	for rest := data[head.intactBytes:]; len(rest) >= record.HeaderSize; {
		first, skip := record.Batch(rest).BaseOffset(), 1
		if from <= first && first < b.End {
			tail := followOffsets(rest, first, b.End)
			if tail.complete {
				return slices.Concat(head.intact, tail.intact)
			}
			skip = max(tail.intactBytes, 1)
		}
		rest = rest[skip:]
	}
	return head.intact
}

// chain is a sequence of batches of which each begins where the one before ends, in bytes and in offsets.
type chain struct {
	intact      []record.Batch
	intactBytes int  // up to the end of the last intact one
	complete    bool // it reaches the end of the block
}

// followOffsets returns the chain at the start of data, which has the offsets [next, end).
func followOffsets(data []byte, next, end record.Offset) (c chain) {
	for rest := data; len(rest) > 0; {
		b, after, err := record.Split(rest)
		if err != nil || b.BaseOffset() != next || b.LastOffset() < next || b.LastOffset() >= end {
			return c
		}
		rest, next = after, b.LastOffset()+1
		if b.Validate() == nil {
			c.intact, c.intactBytes = append(c.intact, b), len(data)-len(rest)
		}
	}
	c.complete = next == end
	return c
}

// pooledCopy is for opening a frame, which takes over its buffer.
func pooledCopy(frame []byte) []byte { return append(record.GetBuffer(len(frame)), frame...) }

// rebuiltLifetime is how long a rebuilt footer is cached. The file may be put back, but each rebuild downloads it.
const rebuiltLifetime = 10 * time.Second

// footerOrRebuilt returns the footer that get downloads, or one that is rebuilt if that is damaged.
func (f files) footerOrRebuilt(ctx context.Context, o Extent, get func(context.Context, Extent) (*footer, error)) (*footer, error) {
	index, err := get(ctx, o)
	cause := f.asDamage(ctx, o, err)
	if !errors.Is(cause, ErrDamaged) || f.checkFooterSize(o) != nil {
		return index, cause
	}
	file, err := f.getRemains(ctx, o, 0, o.FooterAt)
	if err != nil {
		return nil, err
	}
	return f.rebuildFooter(o, file, cause)
}

// rebuildFooter finds the blocks of a file by the checksums of their frames, up to the first that is
// damaged. One more block stands for the rest. If the first is damaged, it returns cause.
func (f files) rebuildFooter(o Extent, file []byte, cause error) (*footer, error) {
	frames, err := f.objectFramer(o.ID)
	if err != nil {
		return nil, err
	}
	index := &footer{cause: cause, rebuiltAt: time.Now()}
	rest := block{Span: o.Span, Size: o.FooterAt, FirstTime: -1, rebuilt: true, abortedLost: true}
	for rest.Size > 0 {
		b, ok := frames.findBlock(file[:o.FooterAt], rest.At, rest.First)
		if !ok {
			index.Blocks = append(index.Blocks, rest)
			break
		}
		index.Blocks = append(index.Blocks, b)
		rest.First, rest.Bytes = b.End, max(rest.Bytes-b.Bytes, 1)
		rest.At, rest.Size = rest.At+b.Size, rest.Size-b.Size
	}
	if rest.At == 0 || !index.covers(o) {
		return nil, cause
	}
	return index, nil
}

// findBlock describes the block whose frame begins at a position of file, if that is intact.
func (f framer) findBlock(file []byte, at int64, first record.Offset) (block, bool) {
	size := f.frameSize(file[at:], at)
	data, err := f.open(pooledCopy(file[at:][:size]), at, size)
	if err != nil {
		return block{}, false
	}
	defer record.PutBuffer(data)
	b := block{Span: Span{First: first, Bytes: int64(len(data)), MaxTime: -1}, At: at, Size: int64(size), rebuilt: true}
	for rest := data; len(rest) > 0; {
		batch, after, err := record.Split(rest)
		if err != nil {
			return block{}, false
		}
		if len(rest) == len(data) {
			b.FirstTime = batch.MaxTimestamp()
		}
		rest, b.End, b.MaxTime = after, batch.LastOffset()+1, max(b.MaxTime, batch.MaxTimestamp())
		b.abortedLost = b.abortedLost || batch.Transactional()
	}
	return b, b.End > first
}

// frameSize returns the size of the frame with which data begins at a position, or 0 if no checksum matches.
func (f framer) frameSize(data []byte, position int64) int {
	plain := byte(frameVersion)
	if f.cipher != nil {
		plain |= flagSealed
	}
	// The checksum covers the flags, so there is one with and one without flagZstd.
	var summed [2]int
	sums := [2]uint32{frameSum(f.context(position, plain), nil), frameSum(f.context(position, plain|flagZstd), nil)}
	for n := 0; n+frameOverhead <= len(data); n++ {
		if data[n]&^flagZstd != plain {
			continue
		}
		i := data[n] & flagZstd
		sums[i], summed[i] = checksum.Update(sums[i], data[summed[i]:n]), n
		if sums[i] == binary.BigEndian.Uint32(data[n+1:]) {
			return n + frameOverhead
		}
	}
	return 0
}
