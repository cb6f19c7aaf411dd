package partition

import (
	"go.etcd.io/raft/v3/raftpb"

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
		c.leaveOpen(func(p *pending) bool { return c.ticks-p.opened > openTicks })
	}
}
