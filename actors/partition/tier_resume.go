package partition

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/sluicehq/sluice/internal/repaired"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// A partition that was restored without records starts over with nothing but an offset gap. If it is
// tiered, it serves nobody until its leader has asked the store: consumers would skip the tiered
// records, and producers could be given their offsets.

// lossGap is the least gap after an unclean election.
const lossGap = 1 << 24

// startsOver reports that the log of a tiered topic is such a gap.
func (c *core) startsOver() bool {
	if c.hasRecords || c.view.start > 0 || c.view.end < lossGap || c.head.Load() != nil || !c.config.Load().Tiering.Enabled {
		return false
	}
	err := c.log.Entries(0, func(e persistence.Entry) bool {
		c.hasRecords = e.Records() && e.Bytes > record.HeaderSize
		return !c.hasRecords
	})
	return err == nil && !c.hasRecords
}

// loadRepairLoss reads what a repair of the store has noted.
func (c *core) loadRepairLoss() error {
	value, _, err := c.log.Get(c.log.StateKey(repaired.Key))
	if err != nil {
		return err
	}
	c.repairLoss, err = repaired.Decode(value)
	if !c.config.Load().Tiering.Enabled {
		c.repairLoss.MinHeadTerm = 0
	}
	return err
}

func droppedByRepairs(log journal) (ranges []repaired.Range) {
	for first, end := range log.Repaired {
		ranges = append(ranges, repaired.Range{First: first, End: end})
	}
	return ranges
}

// Dropped returns the offsets that repairs have dropped from this replica.
func (l TierLog) Dropped() []repaired.Range {
	if log := l.ref.p.log.Load(); log != nil {
		return droppedByRepairs(log)
	}
	return nil
}

// headMayBeStale reports that a repair may have lost the newest Head. Such a log waits for the store too.
func (c *core) headMayBeStale() bool {
	return c.repairLoss.MinHeadTerm > 0 && c.tierHead().Term < c.repairLoss.MinHeadTerm
}

// awaitsTier reports that the replica must not serve yet. A mirror has gaps of its own, and a source.
func (s *shared) awaitsTier() bool { return s.awaitsHead() || s.awaitsBackupCheck() }

// awaitsHead reports that a new Head ends the wait.
func (s *shared) awaitsHead() bool {
	if s.refillBegins.Load() || s.refilling() {
		return true
	}
	return (s.startedOver.Load() || s.awaitsGapCheck()) && s.config.Load().Tiering.Enabled && s.config.Load().Mirror == NotMirror
}

// resume makes head the tier of a log that ends at end, and skips the offsets up to next. The
// records below head.End are deleted, so the tier must have them.
func (c *core) resume(end record.Offset, head tiered.Head, next record.Offset, done func(tiered.Head, error)) {
	next, head.Refilling = max(next, head.End, end), c.refilling()
	gap, err := fillGaps(end, gapEnd(max(end, head.End), next, c.view.epoch), next)
	if err != nil {
		done(head, err)
		return
	}
	var entries [][]byte
	for _, blank := range gap {
		entries = append(entries, blank)
	}
	// The tier has the outcome of the transactions that are open here, unless only the Head was lost.
	if !c.headMayBeStale() || next > end {
		entries = append(entries, binary.BigEndian.AppendUint64([]byte{forgetEntry}, uint64(next)))
	}
	entries = append(entries, head.Append(nil))
	settled := c.knowsHead() && c.next == end && c.view.hw == end && len(c.heads)+len(c.trims) == 0
	if !settled || uint64(head.Term) != c.term || !head.After(c.tierHead()) || c.member.Propose(entries...) != nil {
		done(head, fmt.Errorf("%s: %w", c.id, ErrNotLeader))
		return
	}
	c.next, c.heads = next, append(c.heads, headProposal{head, done})
}

// Lost reports that the partition may lack records of the tier, and waits for ContinueFrom, Commit or EndRefill.
func (l TierLog) Lost() bool { return l.ref.p.awaitsTier() }

// ContinueFrom makes a log that ends at end continue a tier that has all its records, at offset
// next. head.Term must be the current term, and above that of the log's own Head.
func (l TierLog) ContinueFrom(ctx context.Context, end record.Offset, head tiered.Head, next record.Offset) error {
	_, err := askActor(ctx, l.ref, func(a *Actor, done func(tiered.Head, error)) { a.core.resume(end, head, next, done) })
	return err
}

// Resume is ContinueFrom without a gap.
func (l TierLog) Resume(ctx context.Context, head tiered.Head) error {
	return l.ContinueFrom(ctx, l.ref.HighWatermark(), head, head.End)
}

// RaiseTerm begins an election above term. It always fails, as the caller no longer leads.
func (l TierLog) RaiseTerm(ctx context.Context, term uint32) error {
	_, err := askActor(ctx, l.ref, func(a *Actor, done func(struct{}, error)) {
		done(struct{}{}, a.core.member.RaiseTerm(uint64(term)))
		a.drive()
	})
	if err != nil {
		return err
	}
	return fmt.Errorf("%s: %w", l.ref.ID(), ErrNotLeader)
}
