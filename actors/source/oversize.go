package source

import (
	"context"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// tooLarge says that the store would never take s.
func (e *emitter) tooLarge(s share) bool {
	return e.Channels[s.channel].Placed() && s.batch.EncodedSize() > batching.StoredBytesMax+1<<20
}

func (e *emitter) oversized(p *plan) bool { return slices.ContainsFunc(p.required, e.tooLarge) }

// splitBySize is emitter.cut for a plan with a share that is too large for the store.
func (e *emitter) splitBySize(p *plan) [][]share {
	for _, s := range p.required {
		for i, batch := range e.piecesOf(s) {
			if i == len(p.pieces) {
				p.pieces = append(p.pieces, nil)
			}
			p.pieces[i] = append(p.pieces[i], share{s.channel, batch})
		}
		s.batch.Release()
	}
	return p.pieces
}

// piecesOf splits a share into batches that its channel takes.
func (e *emitter) piecesOf(s share) (pieces []*record.Slab) {
	c := e.Channels[s.channel]
	from, bytes := 0, 0
	end := func(to int) {
		if from < to {
			pieces = append(pieces, s.batch.Subset(indices(from, to)))
		}
		from, bytes = to, 0
	}
	for i := range s.batch.Len() {
		size := 0
		if c.Placed() {
			size = record.View{Slab: s.batch, First: i, Count: 1}.EncodedSize()
		}
		if bytes+size > batching.LineMax || i-from >= c.Capacity() {
			end(i)
		}
		bytes += size
		if c.Placed() && len(s.batch.Body(i)) > batching.StoredBytesMax {
			pieces = append(pieces, e.splitRecord(s.batch, i)...)
			from, bytes = i+1, 0
		}
	}
	end(s.batch.Len())
	return pieces
}

// splitRecord makes several records of record i, each with its headers.
func (e *emitter) splitRecord(batch *record.Slab, i int) (parts []*record.Slab) {
	for body := range slices.Chunk(batch.Body(i), batching.LineMax) {
		part := record.NewSlab(len(body) + batching.Headroom)
		part.SetTime(batch.Time())
		part.Append(body)
		for key, value := range batch.Headers(i) {
			part.SetHeader(0, key, value)
		}
		parts = append(parts, part)
	}
	e.ledger.route(0, 0, len(parts)-1)
	e.Counters.Truncated.Add(1)
	e.Log.Warn("event is too large for a durable channel; splitting it into several events", "bytes", len(batch.Body(i)), "limit", batching.StoredBytesMax, "events", len(parts))
	return parts
}

// writingBytesMax is how many bytes of a source may wait for the disk before it reads on.
const writingBytesMax = 32 << 20

// byteWindow counts the bytes that wait for the disk. One goroutine at a time awaits it.
type byteWindow struct {
	mu    sync.Mutex
	bytes int
	room  task.Broadcast // when bytes changes
}

func (w *byteWindow) add(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.bytes += n
	w.room.Wake()
}

// await returns when less than writingBytesMax waits, or ctx ends.
func (w *byteWindow) await(ctx context.Context) error {
	return w.room.UntilLocked(ctx, &w.mu, func() bool { return w.bytes < writingBytesMax })
}
