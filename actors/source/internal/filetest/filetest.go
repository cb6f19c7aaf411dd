// Package filetest helps to test the sources that list their files.
package filetest

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

// Await waits until ok accepts the files that src lists. want describes them for the failure.
func Await(t testing.TB, src api.Source, want any, ok func(api.FileList) bool) {
	t.Helper()
	poll, timeout := time.Tick(10*time.Millisecond), time.After(time.Minute)
	for {
		list := src.(api.FileLister).Files(api.MaxFiles)
		if ok(list) {
			return
		}
		select {
		case <-poll:
		case <-timeout:
			t.Fatalf("the source lists %+v, want %v", list, want)
		}
	}
}

// NeedCreationTimes skips a test where a deleted file cannot be told from a lost directory.
func NeedCreationTimes(t *testing.T) {
	p := fileio.NewPresence(t.TempDir(), t.TempDir(), "")
	if p.Note() == nil && !p.Noted() {
		t.Skip("the file system has no creation times")
	}
}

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
