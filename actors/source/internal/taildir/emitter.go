package taildir

import (
	"context"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/persistence/record"
)

const byteOffsetHeader = "byteoffset" // Flume's name

// emitter gives batches their headers and hands them to the channel, with their checkpoints. A
// goroutine of its own calls Emit, so that the source can watch its directories while that blocks.
//
// Invariants:
//   - Batches reach Emit in the order of send, so the checkpoints of a stream ascend.
//   - The backlog knows of a batch before it is queued, so it never counts more as acknowledged than as sent.
//   - A batch that is passed in is either queued or released.
type emitter struct {
	counters      *api.Counters
	batchSize     int
	batchWait     time.Duration // how long a small batch waits for more lines
	batchWaitSet  bool          // by the user; otherwise only a durable channel makes waiting worthwhile
	byteOffset    bool
	fileHeaderKey string // "" for none
	idle          *idlePolicy

	groups    fileGroups
	backlog   *backlog
	positions *positions
	progress  *progress
	text      *textReader
	// whileBlocked is called in each lookInterval that send waits. It must not call send.
	whileBlocked func(context.Context)

	// queue holds one batch, so that the next is read while the last is emitted.
	queue chan emission
	// blockedTicker is stopped unless send waits. It is reused, since a busy source waits for most batches.
	blockedTicker *time.Ticker
	carried       carriedEnds
	passed        []api.Checkpoint // that a crash kept from being stored; see withCarried
	digits        []byte           // a buffer for the byte offset header
}

// close ends run, once that has emptied the queue. Nothing may be sent afterwards.
func (em *emitter) close() { close(em.queue) }

// emission is a batch that is queued for Emit.
type emission struct {
	batch *record.Slab
	at    api.Checkpoint
}

// run hands the batches on in order, and drops them once ctx has ended:
// they are read again at the next start.
func (em *emitter) run(ctx context.Context, out api.Out) {
	merger := em.startMerger(ctx, out)
	defer merger.Close(ctx)
	for e := range em.queue {
		if merger.Emit(ctx, e.batch, e.at) != nil {
			for e := range em.queue {
				e.batch.Release()
			}
			return
		}
	}
}

// startMerger lets lines wait after they are read, not before: their file may be truncated meanwhile.
func (em *emitter) startMerger(ctx context.Context, out api.Out) *batching.Merger {
	m := &batching.Merger{Size: batching.Fit(out, em.batchSize), Stored: em.positions.atStart}
	if d, ok := out.(batching.Durability); em.batchWaitSet || ok && d.Durable() {
		m.Wait = em.batchWait
	}
	m.Out = func(ctx context.Context, batch *record.Slab, at api.Checkpoint) error {
		em.positions.writer.taking()
		if err := out.Emit(ctx, batch, at); err != nil {
			em.positions.writer.refused()
			return err
		}
		em.progress.took(at)
		em.backlog.update(at.Stream, func(e *extent) { e.taken = int64(at.Pos) })
		return nil
	}
	m.Start(ctx)
	return m
}

// send queues a batch. The only error is that of ctx.
func (em *emitter) send(ctx context.Context, batch *record.Slab, at api.Checkpoint) error {
	em.backlog.sending(at, batch.Len())
	// The ticker is set only if the queue is full, which keeps the common case cheap.
	select {
	case em.queue <- emission{batch, at}:
		return nil
	default:
	}
	if em.blockedTicker == nil {
		em.blockedTicker = time.NewTicker(lookInterval)
	} else {
		em.blockedTicker.Reset(lookInterval)
	}
	defer em.blockedTicker.Stop()
	for {
		select {
		case em.queue <- emission{batch, at}:
			return nil
		case <-ctx.Done():
			batch.Release()
			return ctx.Err()
		case <-em.blockedTicker.C:
			em.whileBlocked(ctx)
		}
	}
}

func (em *emitter) sendPosition(ctx context.Context, f *tailFile) error {
	return em.send(ctx, record.NewSlab(0), f.sent.at)
}

func (em *emitter) forgetStream(ctx context.Context, stream string) error {
	delete(em.carried, stream)
	return em.send(ctx, record.NewSlab(0), api.Checkpoint{Stream: stream, Gone: true})
}

// sendRead sends the batch that was just read from f, and ends what waited before it.
func (em *emitter) sendRead(ctx context.Context, batch *record.Slab, f *tailFile) error {
	old, continued := em.text.predecessor, em.text.continued
	// The new content does not continue the kept event, so that is complete, and goes first.
	if old != nil && !continued && old.kept() {
		if err := em.flushWaiting(ctx, old); err != nil {
			batch.Release()
			return err
		}
	}
	if !continued {
		old = nil
	}
	return em.sendCarried(ctx, batch, f.markSent(), old)
}

// setHeaders gives the records their headers.
func (em *emitter) setHeaders(batch *record.Slab, f *tailFile, from int64) {
	batch.SetOrigin(f.path)
	if em.byteOffset {
		for i := range batch.Len() {
			em.digits = strconv.AppendInt(em.digits[:0], from+int64(f.starts[i]), 10)
			batch.SetHeader(i, byteOffsetHeader, em.digits)
		}
	}
	if em.text.container != nil {
		f.container.Update(f.path)
		f.container.SetHeaders(batch)
	}
	for _, h := range f.group.headers {
		batch.SetCommon(h.key, []byte(h.value))
	}
	if em.fileHeaderKey != "" {
		batch.SetCommon(em.fileHeaderKey, []byte(f.path))
	}
}

// flushWaiting emits the waiting event of a file that no longer has its lines.
func (em *emitter) flushWaiting(ctx context.Context, f *tailFile) error {
	e, ok := em.text.waiting.events[f]
	if !ok {
		return nil
	}
	delete(em.text.waiting.events, f)
	batch := record.NewSlab(len(e.body) + batching.Headroom)
	if j := em.text.container; j != nil {
		em.counters.Malformed.Add(j.AppendAll(batch, e.body))
	} else {
		batch.Append(e.body)
	}
	batch.SetTime(time.Now().UnixMilli())
	f.starts = make([]int, batch.Len())
	em.setHeaders(batch, f, f.pos)
	f.sent.at = api.Checkpoint{Stream: f.stream, Pos: uint64(e.end), Data: f.sent.at.Data}
	f.pos = e.end
	if err := em.sendCarried(ctx, batch, f.sent.at, e.from); err != nil || !f.kept() {
		return err
	}
	return em.forgetStream(ctx, f.stream)
}
