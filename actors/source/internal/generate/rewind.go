package generate

import (
	"context"
	"errors"
	"slices"

	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

// PlanRewind implements rewind.Planner.
func (s *seq) PlanRewind(_ context.Context, r rewind.Request) (plan rewind.Plan, err error) {
	if !r.Time.IsZero() {
		return plan, errors.New("a sequence has no times; use --to start, or --to with the next number")
	}
	target, err := r.Offset()
	if err != nil {
		return plan, err
	}
	highest := int64(slices.Max(append([]uint64{s.next}, s.bounds...)))
	to, moved := rewind.Back(target, int64(s.next), highest)
	plan.Moves = []rewind.Move{rewind.Between(seqStream, highest, to, "events")}
	if moved {
		plan.Checkpoints = []rewind.Checkpoint{{Stream: seqStream, Pos: uint64(to)}}
	}
	return plan, nil
}
