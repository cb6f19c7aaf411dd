package tierstore

import (
	"context"
	"math"
	"math/bits"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// wholeObjectBytes is the size up to which an object is read with its footer, in one request.
const wholeObjectBytes = 1 << 20

// piece is what one request downloads: a block, or all of a small object.
type piece struct {
	block
	object Extent
	// aborted overlap a block. Those of a whole object come with its download.
	aborted []Aborted
}

// content is a piece that has been downloaded and verified.
type content struct {
	batches batches
	aborted []Aborted
	damage
}

func readWhole(o Extent) bool { return max(o.Size, o.Bytes) <= wholeObjectBytes }

// bufferBytes is the size of the pooled buffer that holds p.
func (p piece) bufferBytes() int64 { return 1 << bits.Len64(uint64(max(p.Size, p.Bytes, 1)-1)) }

// piecesOf returns the pieces of o. It calls footerOf unless o is read whole.
func piecesOf(o Extent, footerOf func(Extent) (*footer, error)) ([]piece, error) {
	if readWhole(o) {
		return []piece{{block: block{Span: o.Span, Size: o.Size}, object: o}}, nil
	}
	index, err := footerOf(o)
	if err != nil {
		return nil, err
	}
	pieces := make([]piece, len(index.Blocks))
	for i, b := range index.Blocks {
		pieces[i] = piece{block: b, object: o, aborted: appendAborted(nil, index.Aborted, b.First, b.End)}
	}
	return pieces, nil
}

// appendAborted appends those of all that overlap [from, to).
func appendAborted(list, all []Aborted, from, to record.Offset) []Aborted {
	for _, a := range all {
		if a.Last >= from && a.First < to {
			list = append(list, a)
		}
	}
	return list
}

// getPiece downloads p, past the cache.
func (f files) getPiece(ctx context.Context, p piece) (content, error) {
	got, err := f.getPieceInPlace(ctx, p)
	if err == nil {
		return got, nil
	}
	moved, err := f.loadMergedAway(p.object, err)
	if err != nil {
		return content{}, err
	}
	data, err := moved.Read(p.First, p.End, math.MaxInt, record.GetBuffer(int(p.Bytes)))
	return content{batches: data, aborted: moved.Aborted(p.First, p.End)}, err
}

// getPieceInPlace leaves out the batches that are damaged, unless all are.
func (f files) getPieceInPlace(ctx context.Context, p piece) (got content, err error) {
	if readWhole(p.object) {
		got, err = f.getObject(ctx, p.object)
	} else {
		got.aborted, got.abortedLost = p.aborted, p.abortedLost
		got.batches, err = f.getBlock(ctx, p.object, p.block)
	}
	if err != nil {
		return f.salvage(ctx, p, err)
	}
	return got, nil
}

// getObject downloads all of o in one request.
func (f files) getObject(ctx context.Context, o Extent) (content, error) {
	if err := f.checkFooterSize(o); err != nil {
		return content{}, err
	}
	file, err := f.getRange(ctx, o, 0, o.Size)
	if err != nil {
		return content{}, err
	}
	defer record.PutBuffer(file)
	index, err := f.openFooter(o, pooledCopy(file[o.FooterAt:]))
	if err != nil {
		return content{}, err
	}
	var all batches
	for _, b := range index.Blocks {
		data, err := f.openBlock(o, b, pooledCopy(file[b.At:b.At+b.Size]))
		if err != nil {
			return content{}, err
		}
		if all == nil {
			all = data
			continue
		}
		all = append(all, data...)
		record.PutBuffer(data)
	}
	return content{batches: all, aborted: index.Aborted}, nil
}

// A pieceGroup is full with this many pieces or bytes.
const (
	groupPieces = 16
	groupBytes  = 3500 << 10 // a block of 4 MiB is seldom quite full
)

// pieceGroup is what the scrub or a restore downloads concurrently, past the cache.
type pieceGroup []piece

func (g pieceGroup) full() bool {
	var bytes int64
	for _, p := range g {
		bytes += p.Bytes
	}
	return len(g) >= groupPieces || bytes >= groupBytes
}

// download is the outcome of getPiece.
type download struct {
	piece piece
	content
	err error
}

func (f files) getGroup(ctx context.Context, g pieceGroup) []download {
	return task.Map(g, func(p piece) download {
		got, err := f.getPiece(ctx, p)
		return download{p, got, err}
	})
}
