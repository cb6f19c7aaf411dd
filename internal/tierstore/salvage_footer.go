package tierstore

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/record"
)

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
