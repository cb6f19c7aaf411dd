package channel

import (
	"sync"

	"github.com/sluicehq/sluice/persistence/record"
)

// arrival is a batch for which room was reserved and that is in the channel: on
// disk, at base, for a durable channel; a memory channel puts it at its end.
// The channel takes over the reference on the batch. One batch for several
// channels is several arrivals with slabs of their own.
type arrival struct {
	base  record.Offset
	batch *record.Slab
	bytes int // as reserved
	mark  Mark
	// foreign: it comes out of the topic of the channel, not from a source. There
	// partition goes on at next.
	foreign   bool
	partition int32
	next      int64
	// passed are records that the topic of the channel has; there is no batch.
	passed int
}

// inbox holds arrivals, in their order, until the channel's actor takes note of
// them. It outlives the actor: what stands in a mailbox does not. It also has the
// counts that the actor last published, for when that does not answer.
//
// Invariant: each record that a source has put here is in published or in uncounted, not in both.
type inbox struct {
	mu   sync.Mutex
	list []arrival
	at   int

	published    Snapshot
	hasPublished bool
	uncounted    int64 // records that published does not know
	taken        int64 // of uncounted, those that next has returned
}

// stored is the number of records that a source has added to what the channel holds.
func (a arrival) stored() int64 {
	if a.batch == nil || a.foreign {
		return 0
	}
	return int64(a.batch.Len())
}

func (b *inbox) put(a arrival) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.list = append(b.list, a)
	b.uncounted += a.stored()
}

// next returns the oldest arrival.
func (b *inbox) next() (a arrival, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.at == len(b.list) {
		b.list, b.at = b.list[:0], 0
		return a, false
	}
	a = b.list[b.at]
	b.list[b.at] = arrival{}
	b.at++
	b.taken += a.stored()
	return a, true
}

// publish takes counts that include all arrivals that next has returned.
func (b *inbox) publish(s Snapshot) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.published, b.hasPublished = s, true
	b.uncounted -= b.taken
	b.taken = 0
}

// counts returns the published ones and what has arrived since; false if none were published.
func (b *inbox) counts() (Snapshot, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.published
	s.Put += b.uncounted
	s.Held += b.uncounted
	s.Size += b.uncounted
	return s, b.hasPublished
}
