package filetest

import (
	"testing"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

// Rewind rewinds src, which was made with stored, and checks how much it promises to read again.
func Rewind(t *testing.T, src api.Source, stored map[string][]api.Checkpoint, r rewind.Request, want int64) {
	t.Helper()
	plan, err := src.(rewind.Planner).PlanRewind(t.Context(), r)
	if err == nil && plan.Prepare != nil {
		err = plan.Prepare(t.Context())
	}
	var amount int64
	for _, m := range plan.Moves {
		amount += m.Amount
	}
	if err != nil || amount != want {
		t.Fatalf("rewind %+v: got %+v, %v; want %d to be read again", r, plan.Moves, err, want)
	}
	for _, at := range plan.Checkpoints {
		stored[at.Stream] = []api.Checkpoint{{Stream: at.Stream, Pos: at.Pos, Data: at.Data}}
		if at.Gone {
			delete(stored, at.Stream)
		}
	}
}
