// Package membudget accounts for memory before it is allocated. It is shared by
// sluice's own packages and is not meant for embedders.
package membudget

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"
)

// Pool is a number of bytes that leases share.
//
// A claim that fits is granted at once, even if larger ones wait. Large claims
// only fit into three quarters of the pool, which leaves room for small ones.
// Of the claims that do not fit, one at a time, by turns the oldest and the
// smallest, is granted as an overdraft and is never made to wait again. So a claim of any size is served
// eventually, holders that wait for more cannot deadlock, and the pool is
// exceeded by at most one lease plus what was added with Resize.
type Pool struct {
	mu        sync.Mutex
	limit     int64
	used      int64  // without the overdraft
	overdraft *Lease // nil: available
	waiting   []*claim
	waits     int64
	smallest  bool // the smallest claim gets the next overdraft

	refusals      int64
	refusalLogged time.Time
}

type claim struct {
	lease   *Lease
	bytes   int64
	since   time.Time
	granted chan struct{}
}

// A claim is large above 1/largeShare of the pool.
const largeShare = 32

// starvedAfter is how long a claim must have waited for a pool to be starved.
const starvedAfter = 500 * time.Millisecond

// NewPool returns a pool of limit bytes.
func NewPool(limit int64) *Pool { return &Pool{limit: limit} }

// SetLimit changes the size of the pool. Leases keep what they have.
func (p *Pool) SetLimit(limit int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.limit = limit
	p.grant()
}

// Stats is the state of a pool.
type Stats struct {
	Limit, Used int64 // bytes
	Waiting     int   // claims that wait now
	Waits       int64 // claims that have had to wait
	Refusals    int64 // see Refused
}

// Stats returns the current state.
func (p *Pool) Stats() Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := Stats{Limit: p.limit, Used: p.used, Waiting: len(p.waiting), Waits: p.waits, Refusals: p.refusals}
	if p.overdraft != nil {
		s.Used += p.overdraft.bytes
	}
	return s
}

// Lease returns an empty lease. It must not be copied once it holds bytes.
func (p *Pool) Lease() Lease { return Lease{pool: p} }

func (p *Pool) fits(n int64) bool {
	if n > p.limit/largeShare {
		return p.fitsLarge(n)
	}
	return p.used+n <= p.limit
}

func (p *Pool) fitsLarge(n int64) bool { return p.used+n <= p.limit-p.limit/4 }

// take adds n bytes to l if they fit or the overdraft is available.
func (p *Pool) take(l *Lease, n int64) bool {
	switch {
	case p.overdraft == l:
	case p.fits(n):
		p.used += n
	case p.overdraft == nil:
		p.overdraft = l
		p.used -= l.bytes
	default:
		return false
	}
	l.bytes += n
	return true
}

// grant serves the waiting claims that can be served.
func (p *Pool) grant() {
	if l := p.overdraft; l != nil && (l.bytes == 0 || p.fits(l.bytes)) {
		p.overdraft = nil
		p.used += l.bytes
	}
	p.grantIf(func(c *claim) bool { return p.fits(c.bytes) })
	if p.overdraft != nil || len(p.waiting) == 0 {
		return
	}
	next := p.waiting[0]
	if p.smallest {
		next = slices.MinFunc(p.waiting, func(a, b *claim) int { return cmp.Compare(a.bytes, b.bytes) })
	}
	p.smallest = !p.smallest
	p.grantIf(func(c *claim) bool { return c == next })
	p.grantIf(func(c *claim) bool { return p.fits(c.bytes) }) // next has moved what it held out of used
}

func (p *Pool) grantIf(chosen func(*claim) bool) {
	p.waiting = slices.DeleteFunc(p.waiting, func(c *claim) bool {
		ok := chosen(c) && p.take(c.lease, c.bytes)
		if ok {
			close(c.granted)
		}
		return ok
	})
}

// Lease is the bytes that one owner holds of a pool. Its methods may be called
// from any goroutine. The zero Lease belongs to no pool; it can only be resized, released
// and asked whether it starves others.
type Lease struct {
	pool  *Pool
	bytes int64
}

// Try adds n bytes if the pool has plenty of room. It is for memory that the
// owner can do without, or that it takes on the way to a larger claim.
func (l *Lease) Try(n int64) bool {
	p := l.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.fitsLarge(n) && p.take(l, n)
}

// Wait adds n bytes, waiting for them if need be. It returns false, with
// nothing added, if cancel is closed first.
func (l *Lease) Wait(n int64, cancel <-chan struct{}) bool {
	p := l.pool
	p.mu.Lock()
	if n == 0 || p.take(l, n) {
		p.mu.Unlock()
		return true
	}
	c := &claim{l, n, time.Now(), make(chan struct{})}
	p.waiting = append(p.waiting, c)
	p.waits++
	p.mu.Unlock()

	select {
	case <-c.granted:
		return true
	case <-cancel:
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.waiting, c)
	if i < 0 {
		return true // granted in the meantime
	}
	p.waiting = slices.Delete(p.waiting, i, i+1)
	return false
}

// Resize makes the lease n bytes without waiting. It corrects an estimate, or
// accounts for memory that is already allocated.
func (l *Lease) Resize(n int64) {
	p := l.pool
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.overdraft != l {
		p.used += n - l.bytes
	}
	shrunk := n < l.bytes
	l.bytes = n
	if shrunk {
		p.grant()
	}
}

// Release gives everything back. The lease can be used again.
func (l *Lease) Release() { l.Resize(0) }

// Starves reports whether the lease holds bytes of a pool in which a claim has
// been waiting for half a second or more.
func (l *Lease) Starves() bool {
	p := l.pool
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return l.bytes > 0 && len(p.waiting) > 0 && time.Since(p.waiting[0].since) >= starvedAfter
}

// State is the pools for what outlives a request. Nobody waits for them: an owner asks for
// Room before it takes on more, and accounts with Resize for what it has, be that more than
// fits. A nil pool has no limit.
type State struct{ Producers, Groups, Transactions, Compaction, Schemas *Pool }

// Limit is the size of the pool.
func (p *Pool) Limit() int64 {
	if p == nil {
		return math.MaxInt64
	}
	return p.Stats().Limit
}

// Room is how many bytes are left of a share of the pool; it is negative beyond that.
func (p *Pool) Room(share float64) int64 {
	if p == nil {
		return math.MaxInt64
	}
	s := p.Stats()
	return int64(float64(s.Limit)*share) - s.Used
}

const refusalsLoggedEvery = 10 * time.Second

// Refused counts a request that was refused for lack of room, and reports whether to log it.
func (p *Pool) Refused() (log bool) {
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refusals++
	if log = time.Since(p.refusalLogged) >= refusalsLoggedEvery; log {
		p.refusalLogged = time.Now()
	}
	return log
}

// Meter accounts for state that is too costly to measure at every change. What is admitted
// is charged at its estimate, and measuring from time to time corrects that. A Meter belongs
// to one goroutine.
type Meter struct {
	pool    *Pool
	lease   Lease
	measure func() int64
	remind  func()

	measured, charged int64
	measuredAt        time.Time
	reminder          *time.Timer // nil: nothing has changed since
}

const (
	measureAfter = 5 * time.Second
	// measurePause is the least time between two measurements that only refusals ask for.
	measurePause = 200 * time.Millisecond
	// chargedSlack and a quarter of the state may be charged before it is measured again.
	chargedSlack = 64 << 10
)

// NewMeter returns a meter on pool, which may be nil. remind is called from another goroutine
// some seconds after a change; the owner then calls Measure.
func NewMeter(pool *Pool, measure func() int64, remind func()) *Meter {
	return &Meter{pool: pool, lease: pool.Lease(), measure: measure, remind: remind}
}

// Admit charges n bytes if the pool then stays within a share of its size.
func (m *Meter) Admit(n int64, share float64) bool {
	stale := m.charged > 0 || m.reminder != nil && time.Since(m.measuredAt) >= measurePause
	if m.charged > m.measured/4+chargedSlack || stale && m.pool.Room(share) < n {
		m.Measure()
	}
	if m.pool.Room(share) < n {
		return false
	}
	m.Charge(n)
	return true
}

// Charge accounts for n more bytes, whether or not they fit.
func (m *Meter) Charge(n int64) {
	if m.pool != nil {
		m.charged += n
		m.lease.Resize(m.measured + m.charged)
		m.Changed()
	}
}

// Changed notes that the state may have another size.
func (m *Meter) Changed() {
	if m.reminder == nil && m.pool != nil {
		m.reminder = time.AfterFunc(measureAfter, m.remind)
	}
}

// Measure accounts for what the state takes now.
func (m *Meter) Measure() {
	if m.pool != nil {
		m.reset(m.measure())
	}
}

// Release gives everything back. The meter can be used again.
func (m *Meter) Release() { m.reset(0) }

func (m *Meter) reset(bytes int64) {
	if m.reminder != nil {
		m.reminder.Stop()
	}
	m.measured, m.charged, m.measuredAt, m.reminder = bytes, 0, time.Now(), nil
	m.lease.Resize(bytes)
}
