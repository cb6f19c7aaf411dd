package source

import "github.com/sluicehq/sluice/actors/internal/runloop"

// poller is a source of files that otherwise waits for timers.
type poller interface {
	// PollNow is called concurrently with Run, and must not block.
	PollNow()
}

// lineFlusher is a source that acts on finish.FlushLines.
type lineFlusher interface {
	// FlushLines is called concurrently with Run, and must not block.
	FlushLines()
}

// PollNow has a source of files look for input without waiting for its poll interval, and emit
// the multiline events that have stopped growing. It is for a source that will not run again.
func (r Ref) PollNow() {
	if lister := r.spec.lister.Load(); lister != nil {
		if p, ok := (*lister).(poller); ok {
			p.PollNow()
		}
	}
}

// RetryNow ends the backoff of a source that has failed. A running source ignores it.
func (r Ref) RetryNow() { r.system.Root.Send(r.pid, runloop.Due{}) }
