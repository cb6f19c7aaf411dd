package consumer

import (
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/membudget"
)

// SessionBudget bounds the fetch sessions of many consumer actors, in number and
// in memory. A client that finds no room fetches without a session.
type SessionBudget struct {
	slots   int64
	memory  *membudget.Pool
	used    atomic.Int64
	refused atomic.Int64 // when a session last found no room, in Unix nanoseconds
}

// NewSessionBudget allows so many sessions, charged to memory.
func NewSessionBudget(slots int, memory *membudget.Pool) *SessionBudget {
	return &SessionBudget{slots: int64(slots), memory: memory}
}

func (b *SessionBudget) takeSlot() bool {
	if b.used.Add(1) <= b.slots {
		return true
	}
	b.freeSlot()
	b.refuse()
	return false
}

func (b *SessionBudget) freeSlot() { b.used.Add(-1) }

func (b *SessionBudget) refuse() { b.refused.Store(time.Now().UnixNano()) }

func (b *SessionBudget) refusedSince(t time.Time) bool { return b.refused.Load() >= t.UnixNano() }
