package tierstore

import (
	"errors"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// lookupCacheBytes bounds the results of locate, which matter only until their readers return.
const lookupCacheBytes = 256 << 10

func (p piece) memory() int64 { return pieceOverheadBytes + 24*int64(len(p.aborted)) }

// signal is the Waker of a Reader that waits.
type signal chan struct{}

func (s signal) Wake() { task.Notify(s) }

func (r Reader) cursor(offset record.Offset) cursor {
	version := FileID{Incarnation: r.head.Manifest.Incarnation, Term: r.head.Term}
	if r.head.Term == 0 || r.Backup { // no Raft group vouches that the next manifest continues this one
		version = r.head.Manifest
	}
	return cursor{logKey{r.files, version}, r.head.Manifest, offset}
}

// detached returns a Reader for work in the background: it waits, and outlives its caller.
func (r Reader) detached() Reader {
	r.ctx, r.waker = r.tier.ctx, nil
	return r
}

// locate queues the first piece that ends after from, or fails with ErrGap. One goroutine goes through
// manifest, page and footer, so it gets there even if they evict each other.
func (r Reader) locate(from record.Offset) error {
	key := cacheKey{r.TopicID, r.Index, r.head.Manifest, int64(from), ""}
	found, err := r.tier.lookups.get(r.ctx, r.waker, request{key: key, bytes: pieceOverheadBytes, evictable: true, load: func() (cached, error) {
		first, err := r.detached().firstPiece(from)
		if err == nil { // the reader may be busy with other partitions by now
			r.tier.pieces.add(r.cursor(from), first, true)
		}
		return first, err
	}})
	if err != nil {
		return err
	}
	first := found.value.(piece)
	r.tier.lookups.release(found, true)
	if first.rebuilt { // the file may be put back
		r.tier.lookups.forget(key)
	}
	r.tier.pieces.add(r.cursor(from), first, true)
	return nil
}

func (r Reader) firstPiece(from record.Offset) (first piece, err error) {
	err = r.pieces(selection{from: from, to: r.head.End}, func(p piece) error {
		first = p
		return errStop
	})
	switch {
	case err == nil:
		return first, ErrGap
	case errors.Is(err, errStop):
		return first, nil
	}
	return first, err
}

// acquire leases the first piece that ends after from.
func (r Reader) acquire(from record.Offset) (lease, error) {
	var woken signal
	waker := r.waker
	if waker == nil {
		woken = make(signal, 1)
		waker = woken
	}
	for {
		held, failed, err := r.tier.pieces.acquire(r.cursor(from), waker)
		switch {
		case err == nil:
			return held, nil
		case errors.Is(err, errNotLocated):
			err = r.locate(from)
		case !errors.Is(err, ErrPending):
			err = r.unavailable(failed, err)
		case woken != nil:
			err = task.Wait(r.ctx, woken)
		}
		if err != nil {
			return lease{}, err
		}
	}
}

// take offers the batches of a lease from an offset on until accept refuses one, and releases it.
// It returns the offset after the accepted ones, which is also short of the lease's end if the disk has failed.
func (r Reader) take(held lease, from record.Offset, accept func(record.Batch) bool) (next record.Offset, refused bool) {
	next = from
	defer func() { r.tier.pieces.release(held, next >= held.piece.End) }()
	err := held.each(from, func(b record.Batch) bool {
		if refused = !accept(b); !refused {
			next = b.LastOffset() + 1
		}
		return !refused && next < held.end
	})
	if err != nil {
		r.tier.pieces.discard(held, err)
	} else if !refused {
		next = max(next, held.end)
	}
	return next, refused
}

// Read appends to buf the batches from the one that holds from, as far as they are below to:
// at most limit bytes, but at least one batch. It waits only for the first.
func (r Reader) Read(from, to record.Offset, limit int, buf []byte) ([]byte, error) {
	to = min(to, r.head.End)
	before, full, salvaged := len(buf), false, false
	var end record.Offset // of the batches in buf
	accept := func(b record.Batch) bool {
		if n := len(buf) - before; b.LastOffset() >= to || n > 0 && n+len(b) > limit {
			return false
		}
		// The gap of a log that has continued from the tier begins among the tier's records. franz-go
		// takes batches that overlap for corrupt.
		if b.BaseOffset() < end && end <= b.LastOffset() && b.Blank() {
			b = record.Blank(end, b.LastOffset()+1, b.LeaderEpoch())
		}
		buf, end = append(buf, b...), b.LastOffset()+1
		if salvaged && b.LeaderEpoch() == unknownEpoch && !IsGap(b) && r.epochAt != nil {
			record.SetLeaderEpoch(buf[len(buf)-len(b):], r.epochAt(b.BaseOffset()))
		}
		return true
	}
	take := func(held lease) {
		salvaged = held.piece.content.cause != nil
		from, full = r.take(held, from, accept)
	}
	for len(buf) == before && !full {
		held, err := r.acquireBelow(from, to)
		if err != nil {
			return buf, r.report(err)
		}
		take(held)
	}
	var finished int64 // pieces
	for ; !full && from < to; finished++ {
		held, ok := r.tier.pieces.acquireLoaded(r.cursor(from))
		if full = !ok; ok {
			take(held)
		}
	}
	if len(buf) > before {
		r.readAhead(from, to, max(int64(len(buf)-before), finished*minPieceCost))
	}
	return buf, nil
}

// acquireBelow is acquire that fails with ErrGap unless the piece begins below to.
func (r Reader) acquireBelow(from, to record.Offset) (lease, error) {
	if from >= to {
		return lease{}, ErrGap
	}
	held, err := r.acquire(from)
	if err == nil && held.piece.First >= to {
		r.tier.pieces.release(held, false)
		return lease{}, ErrGap
	}
	return held, err
}

// Ready reports that a Read at from would not be pending.
func (r Reader) Ready(from record.Offset) bool {
	held, err := r.acquire(from)
	if err == nil {
		r.tier.pieces.release(held, false)
	}
	return !errors.Is(err, ErrPending)
}

// eachBatch visits the batches of the selected pieces, without read-ahead. It returns errStop if visit returns false.
func (r Reader) eachBatch(s selection, visit func(record.Batch) bool) error {
	return r.pieces(s, func(p piece) error {
		for from := max(s.from, p.First); from < p.End; {
			held, err := r.acquire(from)
			if err != nil {
				return err
			}
			more := true
			err = held.each(from, func(b record.Batch) bool {
				from, more = b.LastOffset()+1, visit(b)
				return more && from < p.End
			})
			if err != nil {
				r.tier.pieces.discard(held, err)
			} else {
				from = max(from, held.end)
			}
			r.tier.pieces.release(held, true)
			if !more {
				return errStop
			}
		}
		return nil
	})
}
