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
	gap, err := fillGaps(c.next, nil, next)
	if err != nil || len(gap) == 0 {
		return err
	}
	var entries [][]byte
	for _, blank := range gap {
		entries = append(entries, blank)
	}
	if c.member.Propose(entries...) == nil {
		c.next = next
	}
	return errMirrorBusy
}
