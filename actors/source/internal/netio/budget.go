package netio

import (
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/record"
)

// Budget bounds the memory of all that a source's clients send at the same time, so
// that many slow ones together do not take all there is.
type Budget struct {
	used  atomic.Int64 // bytes
	Max   int64
	Small int64 // slabs up to this size are filled in any case
}

// Charged is a slab whose memory is counted while a client fills it.
type Charged struct {
	*record.Slab
	Budget *Budget
	bytes  int64
}

// Tail is nil when the slab has to grow and there is no memory left.
func (c *Charged) Tail(n int) []byte {
	free := c.Slab.Tail(n)
	size := int64(c.Size())
	if size == c.bytes {
		return free
	}
	used := c.Budget.used.Add(size - c.bytes)
	c.bytes = size
	if size > c.Budget.Small && used > c.Budget.Max {
		return nil
	}
	return free
}

// Settle gives the memory back to the budget.
func (c *Charged) Settle() { c.Budget.used.Add(-c.bytes) }
