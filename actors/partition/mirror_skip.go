package partition

import (
	"cmp"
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
	return cmp.Or(c.proposeGap(next), errMirrorBusy)
}

// proposeGap moves c.next to next, unless Raft takes no proposal now.
func (c *core) proposeGap(next record.Offset) error {
	gap, err := fillGaps(c.next, gapEnd(c.next, next, c.view.epoch), next)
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
	return nil
}

// gapEnd returns the marker that ends a gap, unless that is empty. Clients hide blank batches, so
// a reader that waits for the log's end needs it.
func gapEnd(from, next record.Offset, epoch int32) []record.Batch {
	if from >= next {
		return nil
	}
	marker := appendGapMarker(nil, next)
	record.SetLeaderEpoch(marker, epoch)
	return []record.Batch{marker}
}

// CopyGap makes a log that is being copied reach next.
func (m MirrorRef) CopyGap(ctx context.Context, next record.Offset) error {
	end := m.HighWatermark()
	return m.Copy(ctx, end, gapEnd(end, next, m.Epoch-1), next)
}
