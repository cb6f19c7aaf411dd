package partition

import (
	"fmt"

	"github.com/sluicehq/sluice/internal/topicstats"
	"github.com/sluicehq/sluice/persistence/record"
)

// Raft commits a batch once a majority has it. Where min.insync.replicas is above
// the majority, the answer to an acks=all append is held until that many replicas
// have the batch.

// heldTicks bounds how long an answer is held: 30 s on a node.
const heldTicks = 300

// heldAppend is a committed append that waits for more copies.
type heldAppend struct {
	p     *pending
	base  record.Offset
	index uint64 // a replica that has this raft entry has the batch
	since int    // tick
}

// minISR is min.insync.replicas, capped at the replica count as in Kafka.
func (c *core) minISR() int {
	return min(c.config.Load().MinInSync, len(c.status.Load().Voters))
}

// acknowledge answers an append whose batch is committed at base, or holds the
// answer until enough replicas have it.
func (c *core) acknowledge(p *pending, base record.Offset) {
	if p.end > p.base { // a producer's duplicate has no offsets of its own
		c.stats.AddBytesIn(c.id.Index, len(p.Batch))
		c.stats.Add(topicstats.RecordsIn, record.Batch(p.Batch).Count())
	}
	switch {
	case !p.All || c.minISR() <= len(c.status.Load().Voters)/2+1:
		c.answer(p, base)
	case c.view.leading:
		c.held = append(c.held, heldAppend{p, base, c.applied, c.ticks})
	default:
		c.refuse(p, errCopiesUnknown)
	}
}

// errCopiesUnknown makes the producer retry with the next leader, which can count.
var errCopiesUnknown = fmt.Errorf("%w: leadership ended before min.insync.replicas copies were confirmed", ErrInterrupted)

// answerHeld answers the held appends that have enough copies, and fails those
// that cannot get them.
func (c *core) answerHeld() {
	if len(c.held) == 0 {
		return
	}
	want, progress := c.minISR(), c.member.Status().Progress
	n := 0
	for _, h := range c.held {
		copies := 0
		for _, replica := range progress {
			if !replica.Learner && replica.Match >= h.index {
				copies++
			}
		}
		if copies >= want {
			c.answer(h.p, h.base)
		} else if c.ticks-h.since > heldTicks || c.short() {
			c.refuse(h.p, fmt.Errorf("%w: the batch is on %d replicas, min.insync.replicas is %d", ErrInterrupted, copies, want))
		} else {
			c.held[n] = h
			n++
		}
	}
	clear(c.held[n:])
	c.held = c.held[:n]
}

// dropHeld fails the held appends: only a leader knows what its followers have.
func (c *core) dropHeld() {
	held := c.held
	c.held = nil
	for _, h := range held {
		c.refuse(h.p, errCopiesUnknown)
	}
}
