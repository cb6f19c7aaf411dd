// Package reads has a majority confirm what a leader tells a reader.
//
// A leader may have been deposed without knowing it. Who must not be told of
// less than was acknowledged anywhere asks for a high watermark that a majority
// has confirmed.
package reads

import (
	"encoding/binary"
	"fmt"

	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence/record"
)

// readTicks is for how long a request waits.
const readTicks = 60

// Raft is what a Confirmer uses of a replica.Member.
type Raft interface {
	Alone() bool
	ReadIndex(ctx []byte)
}

// Confirmer has the requests that wait. It belongs to the actor's goroutine, and answers each request once: with a
// high watermark only when the confirmed entry is applied.
type Confirmer struct {
	View *view.View
	Raft Raft

	reads  []reading
	readID uint64
}

// reading waits for the group to confirm that this node leads.
type reading struct {
	id, index uint64 // 0: not confirmed yet
	since     int
	done      func(record.Offset, error)
}

// Waiting is the number of requests that are not answered.
func (c *Confirmer) Waiting() int { return len(c.reads) }

// Confirm tells done of a confirmed high watermark.
func (c *Confirmer) Confirm(done func(record.Offset, error)) {
	switch {
	case !c.View.Leading:
		done(-1, fmt.Errorf("confirm %s: %w", c.View.ID, view.ErrNotLeader))
	case c.Raft.Alone():
		done(c.View.HW, nil)
	default:
		c.readID++
		c.reads = append(c.reads, reading{id: c.readID, since: c.View.Ticks, done: done})
		c.Raft.ReadIndex(binary.BigEndian.AppendUint64(nil, c.readID))
	}
}

// Read takes note of what was confirmed, and answers what is applied.
func (c *Confirmer) Read(list []replica.Read) {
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
		if r.index > 0 && r.index <= c.View.Applied {
			r.done(c.View.HW, nil)
			continue
		}
		c.reads = append(c.reads, r)
	}
	clear(all[len(c.reads):])
}

// Drop fails all requests.
func (c *Confirmer) Drop(why error) {
	all := c.reads
	c.reads = nil
	for _, r := range all {
		r.done(-1, fmt.Errorf("confirm %s: %w", c.View.ID, why))
	}
}

// Expire does so once the oldest has waited too long.
func (c *Confirmer) Expire() {
	if len(c.reads) > 0 && c.View.Ticks-c.reads[0].since > readTicks {
		c.Drop(view.ErrNotLeader)
	}
}
