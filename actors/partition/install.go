package partition

import (
	"fmt"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// A member that lacks what the leader has given back gets a snapshot: where the
// log begins, and what the leader knew beside it when it was sent. That is as of
// a later moment than the first entry that follows, so that commit passes over
// what the state knows already. Batches are never in it.

// install begins the log anew where the snapshot says.
func (c *core) install(s *replica.Snapshot) error {
	state, err := c.decodeSnapshot(s.Data)
	if err != nil {
		return fmt.Errorf("snapshot at entry %d: %w", s.Index, err)
	}
	index := partitionlog.NewIndex()
	start := max(s.Start, s.End)
	c.trimState(state, start)
	index.Trim(start)
	state.Behind(partitionlog.New())
	c.restored(state, index)
	c.setMeter(assumedMeter(s.End))
	c.applied = s.Index
	c.tail = tail{end: s.End, last: s.Index, old: s.Index}
	c.next = s.End
	c.view.start, c.view.hw = start, start
	c.view.stable = state.LastStable(start)
	c.leaveOpen(func(p *pending) bool { return p.index <= s.Index })
	c.keepWith(&s.Write.Write)
	c.slog.Info("replica log reset from the leader's snapshot", "partition", c.id.String(), "start", int64(start), "index", s.Index)
	return nil
}

// recount makes the state anew of what the log has: what it knew beyond that is
// lost to the group. end is where the log ended before the loss was noticed.
func (c *core) recount(end record.Offset) error {
	if c.state.Next() <= end {
		return nil
	}
	state := partitionlog.New()
	state.Trim(c.view.start)
	if err := c.replay(state, c.view.hw); err != nil {
		return fmt.Errorf("rebuild the partition state: %w", err)
	}
	c.restored(state, c.index.Load())
	c.kept.next = 0
	c.keepThen(func(*core, error) {}) // the one on disk may know what is lost
	return nil
}
