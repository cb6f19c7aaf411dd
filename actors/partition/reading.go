package partition

import (
	"encoding/binary"
	"fmt"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence/record"
)

// A leader may have been deposed without knowing it. Who must not be told of
// less than was acknowledged anywhere asks for a high watermark that a majority
// has confirmed.

// readTicks is for how long that is tried.
const readTicks = 60

// reading waits for the group to confirm that this node leads.
type reading struct {
	id, index uint64 // 0: not confirmed yet
	since     int
	done      func(record.Offset, error)
}

// Confirm tells done of a high watermark that is not below anything that was
// acknowledged before the call; ErrNotLeader where this node does not lead. What
// the Ref says of the partition from then on is not older either. In a group of
// one done is called at once; else a majority is asked, and it must not block.
//
// There is no lease that would spare the question: a follower votes as soon as
// the leader's node is not heard, and a machine that was paused does not know for
// how long.
func (r Ref) Confirm(done func(hw record.Offset, err error)) {
	if r.p.alone.Load() {
		done(r.HighWatermark(), nil)
		return
	}
	if r.p.down.Load() {
		done(-1, fmt.Errorf("confirm %s: %w", r.p.id, errDown))
		return
	}
	r.call(call{
		do:   func(a *Actor) { a.core.confirm(done) },
		fail: func(err error) { done(-1, fmt.Errorf("confirm %s: %w", r.p.id, err)) },
	})
}

func (c *core) confirm(done func(record.Offset, error)) {
	switch {
	case !c.view.leading:
		done(-1, fmt.Errorf("confirm %s: %w", c.id, ErrNotLeader))
	case c.member.Alone():
		done(c.view.hw, nil)
	default:
		c.readID++
		c.reads = append(c.reads, reading{id: c.readID, since: c.ticks, done: done})
		c.member.ReadIndex(binary.BigEndian.AppendUint64(nil, c.readID))
	}
}

// read takes note of what was confirmed, and answers what is applied.
func (c *core) read(list []replica.Read) {
	for _, r := range list {
		if len(r.Context) != 8 {
			continue
		}
		id := binary.BigEndian.Uint64(r.Context)
		for i := range c.reads {
			if c.reads[i].id == id {
				c.reads[i].index = max(r.Index, 1)
			}
		}
	}
	if len(c.reads) == 0 {
		return
	}
	all := c.reads
	c.reads = all[:0] // after a panic nobody is answered twice
	for _, r := range all {
		if r.index > 0 && r.index <= c.applied {
			r.done(c.view.hw, nil)
			continue
		}
		c.reads = append(c.reads, r)
	}
	clear(all[len(c.reads):])
}

func (c *core) dropReads(why error) {
	all := c.reads
	c.reads = nil
	for _, r := range all {
		r.done(-1, fmt.Errorf("confirm %s: %w", c.id, why))
	}
}

func (c *core) expireReads() {
	if len(c.reads) > 0 && c.ticks-c.reads[0].since > readTicks {
		c.dropReads(ErrNotLeader)
	}
}
