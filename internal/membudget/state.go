package membudget

import (
	"math"
	"time"
)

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
