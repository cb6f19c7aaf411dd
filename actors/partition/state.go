package partition

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/internal/producers"
	"github.com/sluicehq/sluice/actors/partition/internal/mirror"
	"github.com/sluicehq/sluice/actors/partition/internal/retention"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Others read the state of a partition while its actor changes it. What is here
// changes it together with the index, the meter or the tier's Head, under the lock of the producers.

// none is no offset.
const none = producers.NoRepeat

// proposeAgain takes note of what is on its way, and of nothing else.
func (s *shared) proposeAgain(list []*pending, now int64) {
	s.producers.Mu.Lock()
	defer s.producers.Mu.Unlock()
	s.producers.State.DropProposed()
	for _, x := range list {
		s.producers.State.Propose(x.base, x.Batch, now)
	}
}

// commit takes note of committed entries. Some may be known already: the state
// that came with a snapshot is that of a later moment than the log it began.
func (c *core) commit(entries []*raftpb.Entry) (changed bool, cut record.Offset) {
	c.producers.Mu.Lock()
	defer c.producers.Mu.Unlock()
	index := c.agingIndex()
	for _, e := range entries {
		base, data := none, e.GetData()
		switch {
		case e.GetType() != raftpb.EntryNormal:
			changed = true
		case len(data) == 0: // a term begins
			if c.view.HW >= c.producers.State.Next() { // a state that is ahead has the epochs up to there
				c.producers.State.BeginEpoch(int32(e.GetTerm())-1, c.view.HW)
			}
		case tierstore.IsHead(data):
			cut = max(cut, c.tier.ApplyHead(c.producers.State, data))
		case mirror.IsForget(data):
			c.applyForget(data)
		case len(data) < record.HeaderSize:
			if c.applyStateEntry(data) {
				break
			}
			to, err := retention.ParseTrim(data)
			if err != nil {
				c.slog.Warn("cannot decode Raft entry", "partition", c.id.String(), "index", e.GetIndex(), "err", err)
			}
			cut = max(cut, to)
		default:
			b := record.Batch(data)
			base = b.BaseOffset()
			c.producers.State.Follow(base, b, c.view.Now)
			if base >= index.Next() {
				index.AddBatch(b, c.view.Now)
			}
			c.view.HW = max(c.view.HW, b.LastOffset()+1)
			cut = max(cut, c.heads.Committed(b))
			if b.Blank() {
				c.check.NoteBlank(b)
				c.check.GapKnownAt = c.view.Now
			} else if len(b) > record.HeaderSize {
				c.meter.add(base, b.LastOffset()+1, c.view.Now)
			}
			c.kept.batches++
			c.kept.bytes += len(b)
		}
		if len(c.open) > 0 {
			c.decide(e, base)
		}
	}
	c.view.Stable = c.producers.State.LastStable(c.view.HW)
	c.producers.Settle(c.mirrorMode() == MirrorCopying)
	return changed, cut
}

// restored makes state what is known from now on.
func (s *shared) restored(state *partitionlog.State, index *partitionlog.Index) {
	s.producers.Mu.Lock()
	defer s.producers.Mu.Unlock()
	s.producers.State = state
	s.index.Store(index)
	s.producers.Account()
}

// forget drops what lies below start.
func (c *core) forget(start record.Offset) {
	c.producers.Mu.Lock()
	defer c.producers.Mu.Unlock()
	c.tier.TrimState(c.producers.State, start)
	c.index.Load().Trim(start)
	c.view.Stable = c.producers.State.LastStable(c.view.HW)
}

// snapshot is what is known beside the log.
func (s *shared) snapshot() []byte {
	s.producers.Mu.RLock()
	defer s.producers.Mu.RUnlock()
	return s.producers.State.Append(s.tier.Prefix())
}

// deleteRecords gives back what lies below to, and tells done when that holds.
func (c *core) deleteRecords(to record.Offset, done func(record.Offset, error)) {
	if !c.view.Leading || c.heads.HoldsDeletes() {
		done(-1, fmt.Errorf("delete records of %s: %w", c.id, ErrNotLeader))
		return
	}
	start := c.tier.StartOf(c.view.Start, c.view.HW)
	low, err := partitionlog.DeleteTo(to, start, c.view.HW)
	switch {
	case errors.Is(err, partitionlog.ErrOffsetOutOfRange):
		done(-1, fmt.Errorf("delete records of %s below %d: %w: the log holds offsets %d to %d", c.id, to, ErrOffsetOutOfRange, start, c.view.HW))
	case err != nil:
		done(-1, fmt.Errorf("delete records of %s: %w", c.id, err))
	case low == start:
		done(low, nil)
	default:
		c.heads.BeginAt(low, done)
	}
}

// retained hears from retention where the log should begin.
func (c *core) retained(to record.Offset, size, gone int64) {
	to, ok := c.trims.Retainable(to, size, gone, c.config.Load().SegmentBytes)
	if !ok || c.tier.AwaitsTier() {
		return
	}
	c.heads.BeginAt(to, func(_ record.Offset, err error) {
		period.Retention.FiredIf(err == nil && c.config.Load().Retention.Age >= 0)
		if err != nil && !errors.Is(err, ErrNotLeader) {
			c.slog.Warn("retention", "partition", c.id.String(), "err", err)
		}
	})
}

// trimTo gives back what lies below to, and calls then when that is on disk. What
// is known of batches that go, their producers' sequences above all, has to be on
// disk by then: no start can read it from them any more.
func (c *core) trimTo(to record.Offset, then func(*core, error)) {
	w := &persistence.Write{}
	if err := c.member.State().Compact(w, to); err != nil {
		then(c, fmt.Errorf("trim %s: %w", c.id, err))
		return
	}
	if to > c.kept.next || c.tier.Tiered() { // the entry of the Head may go too
		c.keepWith(w)
	}
	c.host.write(w, func(c *core, err error) {
		if err != nil {
			then(c, fmt.Errorf("trim %s: %w", c.id, err))
			return
		}
		c.kept.next = max(c.kept.next, to)
		c.view.Start = max(c.view.Start, to)
		c.view.HW = max(c.view.HW, c.view.Start)
		c.forget(c.view.Start)
		c.publish(&c.view)
		then(c, nil)
	})
}

// answerTrims is for trimTo, whose write may return to a later core.
func (c *core) answerTrims(err error) { c.trims.Answer(err) }

// trimApplied trims a follower up to the leader's log start, as far as it has
// applied its log. That start is committed, so every later leader has it too.
func (c *core) trimApplied(start record.Offset) {
	to := min(start, c.view.HW)
	if c.view.Leads || c.view.Unclean || to <= c.view.Start {
		return
	}
	c.view.Start = to
	c.forget(to)
	c.trimTo(to, func(*core, error) {})
}
