package batching

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/internal/linger"
	"github.com/sluicehq/sluice/actors/internal/runloop"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/wait"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// A batch with largeBytes of bodies is worth a put of its own, and is not copied.
	largeBytes = 32 << 10
	// heldBytesMax bounds the memory of the batches that wait.
	heldBytesMax = 4 << 20
	// closeMax is how long a halted source waits for its channels to take them.
	closeMax = time.Second
)

// Durability is an api.Out that knows whether a put costs an fsync or a request.
type Durability interface{ Durable() bool }

// Merger joins the small batches of each stream until they are full or old enough. It is for sources
// that can read again. Each stream keeps its order, and nothing passes a batch without records.
type Merger struct {
	Out    func(context.Context, *record.Slab, api.Checkpoint) error // as api.Out.Emit
	Size   int                                                       // of a full batch, over all streams
	Wait   time.Duration                                             // the longest that a record waits
	Stored map[string][]api.Checkpoint                               // as api.Env.Checkpoints

	wake     chan struct{}
	stop     func()
	suspends atomic.Int32

	mu             sync.Mutex // held during Out
	rule           linger.Rule
	held           []heldBatch
	byStream       map[string]int // into held
	records, bytes int
	err            error // of Out. Nothing follows a failed batch, as its checkpoint would skip that one.
}

type heldBatch struct {
	slab   *record.Slab
	at     api.Checkpoint
	copied bool // slab has no common headers, so records can be added
}

// Start precedes the other methods. ctx is that of the source's Run.
func (m *Merger) Start(ctx context.Context) {
	m.wake, m.byStream = make(chan struct{}, 1), map[string]int{}
	m.Stored = maps.Clone(m.Stored)
	m.stop = wait.Background(ctx, func(ctx context.Context) {
		for ctx.Err() == nil {
			select {
			case <-m.flushDue(ctx):
			case <-m.wake:
			case <-ctx.Done():
			}
		}
	})
}

// flushDue returns a timer for what is not due yet, or nil.
func (m *Merger) flushDue(ctx context.Context) <-chan time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.held) > 0 && !m.due() {
		return time.After(time.Until(m.rule.Due()))
	}
	m.flush(ctx, false)
	return nil
}

func (m *Merger) due() bool { return m.suspends.Load() > 0 || !time.Now().Before(m.rule.Due()) }

// Emit is as api.Out's.
func (m *Merger) Emit(ctx context.Context, batch *record.Slab, at api.Checkpoint) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := ctx.Err(); err != nil {
		batch.Release()
		return err
	}
	if at.Anew {
		delete(m.Stored, at.Stream)
	}
	large := batch.Len() >= m.Size || batch.BodyBytes() >= largeBytes
	alone := large || !m.mergeable(batch, at)
	if alone || m.records+batch.Len() > m.Size {
		m.flush(ctx, true)
	}
	first := len(m.held) == 0
	m.hold(batch, at)
	if full := alone || m.records >= m.Size || m.bytes >= heldBytesMax; full || m.due() || m.err != nil {
		m.flush(ctx, full)
	} else if first {
		task.Notify(m.wake)
	}
	return m.err
}

func (m *Merger) mergeable(batch *record.Slab, at api.Checkpoint) bool {
	if i, held := m.byStream[at.Stream]; held && at.Pos <= m.held[i].at.Pos {
		return false
	}
	for _, stored := range m.Stored[at.Stream] {
		if at.Pos <= stored.Pos { // a channel may have it, and skips only whole batches
			return false
		}
	}
	return batch.Len() > 0 && at.Stream != "" && !at.Gone && !at.Anew
}

func (m *Merger) hold(batch *record.Slab, at api.Checkpoint) {
	m.records += batch.Len()
	i, held := m.byStream[at.Stream]
	if !held {
		m.byStream[at.Stream] = len(m.held)
		m.held = append(m.held, heldBatch{slab: batch, at: at})
		m.bytes += batch.Size()
		return
	}
	h := &m.held[i]
	m.bytes -= h.slab.Size()
	if first := h.slab; !h.copied {
		h.slab, h.copied = record.NewSlab(first.BodyBytes()+batch.BodyBytes()), true
		h.slab.SetTime(first.Time())
		moveRecords(h.slab, first)
	}
	moveRecords(h.slab, batch)
	h.at = at
	m.bytes += h.slab.Size()
}

// moveRecords releases from.
func moveRecords(to, from *record.Slab) {
	for i := range from.Len() {
		to.Append(from.Body(i))
		for name, value := range from.Headers(i) {
			to.SetHeader(to.Len()-1, name, value)
		}
	}
	from.Release()
}

// flush emits what is held. m.mu is held.
func (m *Merger) flush(ctx context.Context, full bool) {
	held := m.held
	if m.records > 0 {
		m.rule = m.rule.Step(time.Now(), full, m.Wait)
	}
	m.held, m.records, m.bytes = m.held[:0], 0, 0
	clear(m.byStream)
	for _, h := range held {
		if m.err != nil {
			h.slab.Release()
			continue
		}
		m.err = context.Canceled // stays if Out panics
		m.err = m.Out(ctx, h.slab, h.at)
	}
	clear(held)
}

// Suspend lets nothing wait until resume is called. It does not block.
func (m *Merger) Suspend() (resume func()) {
	m.suspends.Add(1)
	task.Notify(m.wake)
	return func() { m.suspends.Add(-1) }
}

// Close follows the last Emit. If the source was halted it emits what waits, and reports whether
// there was any. After a failure that is read again.
func (m *Merger) Close(ctx context.Context) (emitted bool) {
	m.stop()
	m.mu.Lock()
	defer m.mu.Unlock()
	if !errors.Is(context.Cause(ctx), runloop.ErrHalted) {
		m.err = context.Canceled
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeMax)
	defer cancel()
	waited := len(m.held) > 0
	m.flush(ctx, false)
	return waited && m.err == nil
}
