package topotest

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/harness"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
)

const (
	// settleShort is how long nothing must move once the counters and the stand-ins agree.
	settleShort = 2 * harness.PollInterval
	// settleLong is how long where only the quiet tells that nothing more will come.
	settleLong = 2 * time.Second
)

// settle waits until what was sent without faults has passed through. A source may count fewer
// events than it was sent; then arrived must say that all that is expected is there.
func settle(ctx context.Context, h *harness.Harness, timeout time.Duration, sent map[*standin.Source]int64, arrived func() bool) (*harness.State, bool, error) {
	var failure error
	state, done, err := h.Wait(ctx, timeout, func(s *harness.State) (settled bool) {
		if s.Quiet < settleShort {
			return false
		}
		if settled, failure = h.Settled(ctx, s, sent); settled || failure != nil {
			return true
		}
		for source := range sent {
			if s.Taken(source) == 0 {
				return false
			}
		}
		return s.Quiet >= settleLong && s.Empty() && arrived()
	})
	return state, done, cmp.Or(err, failure)
}

// describeWait says what a topology that has not settled is waiting for.
func describeWait(ctx context.Context, h *harness.Harness, s *harness.State, sent map[*standin.Source]int64) string {
	if !s.Empty() {
		return s.Describe()
	}
	for _, source := range h.Sources {
		if taken := s.Taken(source); taken < sent[source] {
			return fmt.Sprintf("source %s has read %d of %d events", source.Ref, taken, sent[source])
		}
	}
	if unseen, _ := h.Unseen(ctx, s, false); unseen != "" {
		return unseen
	}
	return s.Describe()
}
