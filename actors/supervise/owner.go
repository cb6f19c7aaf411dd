package supervise

import "github.com/sluicehq/sluice/internal/task"

// crashed tells an actor that one of its goroutines panicked.
type crashed struct {
	failure error
	life    int64 // the incarnation that ran then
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
