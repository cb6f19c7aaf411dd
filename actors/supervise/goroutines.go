package supervise

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/task"
)

// BeginRun notes a goroutine that does the blocking work of the actor at path. It may outlive the
// actor, to close files or save its state, and must call end last.
func (t *Tree) BeginRun(path string) (end func()) {
	done := make(chan struct{})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.runs[done] = path
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.runs, done)
		close(done)
	}
}

// AwaitRuns returns when the runs under way have ended. If ctx ends first, the error names their actors.
func (t *Tree) AwaitRuns(ctx context.Context) error {
	t.mu.Lock()
	runs := maps.Clone(t.runs)
	t.mu.Unlock()
	var late []string
	for done, path := range runs {
		if task.Wait(ctx, done) != nil && !task.Closed(done) {
			late = append(late, path)
		}
	}
	if len(late) == 0 {
		return nil
	}
	slices.Sort(late)
	return fmt.Errorf("wait for %s: %w", strings.Join(slices.Compact(late), ", "), ctx.Err())
}

// crashed tells an actor that one of its goroutines panicked.
type crashed struct {
	failure     error
	incarnation int64 // of the actor when the goroutine panicked
}

// Owner returns the owner of the goroutines of the actor at path: their panics fail the
// actor as one in Receive does. All panics during one incarnation count as one failure.
func (t *Tree) Owner(path string) func(error) {
	return func(failure error) {
		t.mu.Lock()
		defer t.mu.Unlock()
		p := t.parts[path]
		if p == nil || p.client != nil || p.again != nil { // no incarnation to fail
			task.Logged(t.log, path)(failure)
			return
		}
		t.system.Root.Send(p.pid, crashed{failure, p.meter.lives.Load()})
	}
}
