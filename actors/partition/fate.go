package partition

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/topic/topicstats"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// A leader that is deposed does not know what becomes of what it has proposed:
// the next one may have it, or may not. Such appends are open until an entry
// commits where theirs is, or would have been.

// openTicks is for how long an append may be open: as long as an election takes
// where a majority hears each other. Whoever appended hears then that nobody
// knows, and finds those who go on; if he holds on to a node that is cut off, he
// waits for as long as his patience lasts.
const openTicks = 10

// outcome is what became of an open append; nil: its batch is in the log.
type outcome struct {
	p   *pending
	err error
}

// decide notes what e, which is committed, says about open appends. base is where
// its batch lies; none for an entry without one.
func (c *core) decide(e *raftpb.Entry, base record.Offset) {
	n := 0
	for _, p := range c.open {
		same := base == p.base && e.GetTerm() == uint64(p.epoch)+1
		switch {
		case same:
			c.settled = append(c.settled, outcome{p, nil})
		case p.index > e.GetIndex(), p.index == 0 && base < p.base:
			c.open[n] = p
			n++
		default:
			c.settled = append(c.settled, outcome{p, ErrNotLeader})
		}
	}
	clear(c.open[n:])
	c.open = c.open[:n]
}

// answerSettled answers those whose fate is known.
func (c *core) answerSettled() {
	for i, o := range c.settled {
		c.settled[i] = outcome{}
		if o.err != nil {
			c.refuse(o.p, o.err)
		} else {
			c.acknowledge(o.p, o.p.base)
		}
	}
	c.settled = c.settled[:0]
}

// leaveOpen answers all whose fate is not known.
func (c *core) leaveOpen(which func(*pending) bool) {
	n := 0
	for _, p := range c.open {
		if which(p) {
			c.settled = append(c.settled, outcome{p, ErrInterrupted})
			continue
		}
		c.open[n] = p
		n++
	}
	clear(c.open[n:])
	c.open = c.open[:n]
}

func (c *core) expireOpen() {
	if len(c.open) > 0 {
		c.leaveOpen(func(p *pending) bool { return c.view.Ticks-p.opened > openTicks })
	}
}

// A leader that was deposed and does not know it yet judges by what it has: a
// batch that goes on where its producer is with the next leader seems to have
// others missing before it, and a client that is told so gives up. So a group of
// several confirms who leads before a batch is refused for what is known of its
// producer.

// refuseSurely refuses p for err, which the state has found, if this node leads.
func (c *core) refuseSurely(p *pending, err error) {
	if c.member.Alone() || errors.Is(err, partitionlog.ErrInvalid) {
		c.refuse(p, err)
		return
	}
	c.doubted = append(c.doubted, p)
	c.confirms.Confirm(func(_ record.Offset, unsure error) {
		c.doubted = slices.DeleteFunc(c.doubted, func(x *pending) bool { return x == p })
		if unsure != nil {
			err = unsure
		}
		c.refuse(p, err)
	})
}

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

// acknowledge answers an append whose batch is committed at base, or holds the
// answer until enough replicas have it.
func (c *core) acknowledge(p *pending, base record.Offset) {
	if p.end > p.base { // a producer's duplicate has no offsets of its own
		c.stats.AddBytesIn(c.id.Index, len(p.Batch))
		c.stats.Add(topicstats.RecordsIn, record.Batch(p.Batch).Count())
	}
	switch {
	case !p.All || c.isr.MinISR() <= len(c.status.Load().Voters)/2+1:
		c.answer(p, base)
	case c.view.Leading:
		c.held = append(c.held, heldAppend{p, base, c.view.Applied, c.view.Ticks})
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
	want, progress := c.isr.MinISR(), c.member.Status().Progress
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
		} else if c.view.Ticks-h.since > heldTicks || c.isr.Short() {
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
