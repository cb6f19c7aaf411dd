package partition

import (
	"context"

	"github.com/sluicehq/sluice/persistence/record"
)

// SkipTo begins an offset gap that makes a stopped mirror continue at next. It returns nil only
// once the gap is committed, so it has to be repeated.
func (m MirrorRef) SkipTo(ctx context.Context, next record.Offset) error {
	return m.await(ctx, func(c *core, done func(error)) { done(c.skipMirrorTo(next)) })
}

func (c *core) skipMirrorTo(next record.Offset) error {
	if !c.settledAs(MirrorStopped) {
		return errMirrorBusy
	}
	if c.next >= next {
		return nil
	}
	// Clients hide blank batches, so a reader that waits for the log's end needs a marker there.
	marker := appendGapMarker(nil, next)
	record.SetLeaderEpoch(marker, c.view.epoch)
	gap, err := fillGaps(c.next, []record.Batch{marker}, next)
	if err != nil {
		return err
	}
	var entries [][]byte
	for _, b := range gap {
		entries = append(entries, b)
	}
	if c.member.Propose(entries...) == nil {
		c.next = next
	}
	return errMirrorBusy
}
