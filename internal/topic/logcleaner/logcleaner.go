// Package logcleaner shares a node's threads, memory and disk bandwidth among the partitions that
// it compacts, and counts their work.
package logcleaner

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/membudget"
)

// Pool hands out slots to the longest overdue first, and else in the order in which they were asked
// for. It is safe for concurrent use.
type Pool struct {
	config func() Config
	memory *membudget.Pool

	mu      sync.Mutex
	waiting []waiter
	held    int // bytes of memory, by all slots
	stats   Stats
	// debt is the bytes by which compaction was ahead of the throttle at debtAt.
	debt   float64
	debtAt time.Time
}

// waiter is a partition that is due.
type waiter struct {
	granted   chan *Slot
	deadline  time.Time // zero: none
	overtaken int
}

// overtakenMax keeps topics that are always overdue from starving the others.
const overtakenMax = 100

// next removes the waiter whose turn it is.
func (p *Pool) next(now time.Time) waiter {
	first, earliest := 0, now
	for i, w := range p.waiting {
		if w.overtaken >= overtakenMax {
			break
		}
		if !w.deadline.IsZero() && w.deadline.Before(earliest) {
			first, earliest = i, w.deadline
		}
	}
	for i := range first {
		p.waiting[i].overtaken++
	}
	w := p.waiting[first]
	p.waiting = slices.Delete(p.waiting, first, first+1)
	return w
}

// Stats is what a Pool has counted.
type Stats struct {
	Running, Waiting int   // partitions
	Passes, Failures int64 // that have ended
	Bytes            IO
	Busy, Throttled  time.Duration // Busy includes Throttled, and grows when a pass ends
}

// IO is an amount of disk traffic in bytes.
type IO struct {
	Read, Written           int64 // batches
	SpillRead, SpillWritten int64 // key hashes that do not fit in memory
}

// NewPool returns a pool that follows the broker configs that value returns, also when they change.
// value must not block. A nil memory has no limit.
func NewPool(value func(name string) string, memory *membudget.Pool) *Pool {
	return &Pool{config: func() Config { return ParseConfig(value) }, memory: memory}
}

// Stats returns the current counts.
func (p *Pool) Stats() Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.stats
	s.Waiting = len(p.waiting)
	return s
}

// Slot is the right to run one compaction pass.
type Slot struct {
	MemoryBytes int // for keys and buffers
	ReadBytes   int // of batches at a time

	pool  *Pool
	lease membudget.Lease
	began time.Time
}

// Acquire waits for a slot. The caller must release it.
func (p *Pool) Acquire(ctx context.Context) (*Slot, error) { return p.AcquireBy(ctx, time.Time{}) }

// AcquireBy is Acquire for a pass that is overdue after deadline, unless that is zero.
func (p *Pool) AcquireBy(ctx context.Context, deadline time.Time) (*Slot, error) {
	granted := make(chan *Slot, 1)
	p.mu.Lock()
	p.waiting = append(p.waiting, waiter{granted: granted, deadline: deadline})
	p.grant()
	p.mu.Unlock()
	select {
	case s := <-granted:
		return s, nil
	case <-ctx.Done():
	}
	p.mu.Lock()
	p.waiting = slices.DeleteFunc(p.waiting, func(w waiter) bool { return w.granted == granted })
	p.mu.Unlock()
	if len(granted) > 0 {
		(<-granted).Release()
	}
	return nil, context.Cause(ctx)
}

// grant serves those who wait. Slots keep their memory when the configs change.
func (p *Pool) grant() {
	share := p.config().share(p.memory.Limit())
	for len(p.waiting) > 0 && p.stats.Running < share.slots && p.held <= (share.slots-1)*share.memoryBytes {
		s := &Slot{MemoryBytes: share.memoryBytes, ReadBytes: share.readBytes, pool: p, lease: p.memory.Lease(), began: time.Now()}
		s.lease.Resize(int64(s.MemoryBytes))
		p.held += s.MemoryBytes
		p.stats.Running++
		p.next(s.began).granted <- s
	}
}

// Release gives the slot back.
func (s *Slot) Release() {
	p := s.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	s.lease.Release()
	p.held -= s.MemoryBytes
	p.stats.Running--
	p.stats.Busy += time.Since(s.began)
	p.grant()
}

// Count notes the result of a pass.
func (p *Pool) Count(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.stats.Failures++
	} else {
		p.stats.Passes++
	}
}

const (
	// Shorter pauses are left to add up.
	pauseMin = 10 * time.Millisecond
	// pauseMax is how soon a throttled pass notices another rate, or that producers need its disk space.
	pauseMax = 50 * time.Millisecond
)

// Charge counts disk traffic, and waits until the throttle allows more. It calls progress at least
// every pauseMax, so that waiting is not taken for a stall.
func (s *Slot) Charge(ctx context.Context, io IO, progress func()) error {
	for {
		progress()
		pause := s.pool.charge(io, time.Now())
		if pause == 0 {
			return ctx.Err()
		}
		if !backoff.Sleep(ctx, pause) {
			return ctx.Err()
		}
		io = IO{}
	}
}

// charge returns how long to pause before asking again; 0: go on.
func (p *Pool) charge(io IO, now time.Time) time.Duration {
	rate := p.config().BytesPerSecond
	p.mu.Lock()
	defer p.mu.Unlock()
	total := &p.stats.Bytes
	total.Read += io.Read
	total.Written += io.Written
	total.SpillRead += io.SpillRead
	total.SpillWritten += io.SpillWritten
	if now.After(p.debtAt) {
		p.debt = max(p.debt-now.Sub(p.debtAt).Seconds()*rate, 0)
		p.debtAt = now
	}
	p.debt += float64(io.Read + io.Written + io.SpillRead + io.SpillWritten)
	pause := time.Duration(min(p.debt/rate, pauseMax.Seconds()) * float64(time.Second))
	if pause < pauseMin {
		return 0
	}
	p.stats.Throttled += pause
	return pause
}

// Config is Kafka's log.cleaner configs. The limits are for all threads together.
type Config struct {
	Threads        int
	DedupeBytes    int
	IOBufferBytes  int
	BytesPerSecond float64 // read and written
}

const (
	// A slot gets at least these, whatever the configs say.
	memoryMin = 512 << 10
	readMin   = 16 << 10
	// readShare keeps a read, with the list of its batches, within a quarter of a slot's memory.
	readShare = 16
)

// ParseConfig reads the configs that value returns. One that is empty or below 1 has its default.
func ParseConfig(value func(name string) string) Config {
	number := func(name string, otherwise float64) float64 {
		if n, err := strconv.ParseFloat(strings.TrimSpace(value(name)), 64); err == nil && n >= 1 {
			return n
		}
		return otherwise
	}
	integer := func(name string, otherwise float64) int { return int(min(number(name, otherwise), math.MaxInt32)) }
	return Config{
		Threads:        integer("log.cleaner.threads", 1),
		DedupeBytes:    integer("log.cleaner.dedupe.buffer.size", 128<<20),
		IOBufferBytes:  integer("log.cleaner.io.buffer.size", 512<<10),
		BytesPerSecond: number("log.cleaner.io.max.bytes.per.second", math.MaxFloat64),
	}
}

// share is how a node's memory for compaction is divided.
type share struct{ slots, memoryBytes, readBytes int }

func (c Config) share(budget int64) share {
	total := max(int(min(int64(c.DedupeBytes), budget)), memoryMin)
	slots := min(c.Threads, total/memoryMin)
	return share{slots, total / slots, max(min(c.IOBufferBytes, total/readShare)/slots, readMin)}
}
