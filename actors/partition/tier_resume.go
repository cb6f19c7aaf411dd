package partition

import (
	"context"
	"fmt"

	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// A partition that has lost all its replicas starts over with nothing but an offset gap. If it is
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

// awaitsTier reports that the replica must not serve yet. A mirror has gaps of its own, and a source.
func (s *shared) awaitsTier() bool {
	return s.startedOver.Load() && s.config.Load().Tiering.Enabled && s.config.Load().Mirror == NotMirror
}

// resume implements tiered.LostLog.Resume.
func (c *core) resume(head tiered.Head, done func(tiered.Head, error)) {
	gap, err := fillGaps(c.next, nil, head.End)
	if err != nil {
		done(head, err)
		return
	}
	var entries [][]byte
	for _, blank := range gap {
		entries = append(entries, blank)
	}
	settled := c.awaitsTier() && c.knowsHead() && c.next == c.view.hw && c.next <= head.End && len(c.heads)+len(c.trims) == 0
	if !settled || uint64(head.Term) != c.term || c.member.Propose(append(entries, head.Append(nil))...) != nil {
		done(head, fmt.Errorf("%s: %w", c.id, ErrNotLeader))
		return
	}
	c.next, c.heads = head.End, append(c.heads, headProposal{head, done})
}

// Lost reports that the partition has started over, and waits for tiered.Tier.Resume.
func (l TierLog) Lost() bool { return l.ref.p.awaitsTier() }

// Resume implements tiered.LostLog.
func (l TierLog) Resume(ctx context.Context, head tiered.Head) error {
	_, err := askActor(ctx, l.ref, func(a *Actor, done func(tiered.Head, error)) { a.core.resume(head, done) })
	return err
}

// RaiseTerm implements tiered.LostLog.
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
