package source

import (
	"context"

	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/actors/internal/runloop"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/health"
)

// This file asks a running source what only some kinds can tell or do.

// watched is a source whose Run goes on, retrying, while it cannot read.
type watched = api.ProblemReporter

// watch has Trouble ask src until the returned function is called.
func (s *Spec) watch(src api.Source) (end func()) {
	if w, ok := src.(watched); ok {
		s.watched.Store(&w)
	}
	if l, ok := src.(finish.LineLoser); ok {
		s.lastLoser.Store(&l)
	}
	return func() { s.watched.Store(nil) }
}

// Trouble is why a source that runs cannot read; nil if it can.
// A Kafka source that can read names the records that it had to skip, without a time.
func (r Ref) Trouble() *health.Problem {
	if w := r.spec.watched.Load(); w != nil {
		if p := (*w).Problem(); p != nil {
			return p
		}
		if kafka, ok := (*w).(kafkaclient.SkipReporter); ok {
			return kafkaclient.SkipProblem(kafka)
		}
	}
	return nil
}

// LostLines estimates how many lines a stopped source has lost with their files. It is
// asked after the sinks have stopped, since lines in a memory channel count too.
func (r Ref) LostLines() int64 {
	if last := r.spec.lastLoser.Load(); last != nil {
		return (*last).LostLines(r.spec.flights.none())
	}
	return 0
}

// awaitUp says whether src has started before ctx ends.
func awaitUp(ctx context.Context, src api.Source) bool {
	w, ok := src.(api.ReadyWaiter)
	return !ok || w.WaitReady(ctx) == nil
}

type fileLister = api.FileLister

// watchFiles has Files ask src until the returned function is called.
func (s *Spec) watchFiles(src api.Source) (end func()) {
	if lister, ok := src.(fileLister); ok {
		s.lister.Store(&lister)
	}
	return func() { s.lister.Store(nil) }
}

// Files lists at most limit of the source's files. It is false for a source that does not run,
// and for a kind that reads no files.
func (r Ref) Files(limit int) (api.FileList, bool) {
	lister := r.spec.lister.Load()
	if lister == nil {
		return api.FileList{}, false
	}
	return (*lister).Files(min(limit, api.MaxFiles)), true
}

// PollNow has a source of files look for input without waiting for its poll interval, and emit
// the multiline events that have stopped growing. It is for a source that will not run again.
func (r Ref) PollNow() {
	if lister := r.spec.lister.Load(); lister != nil {
		if p, ok := (*lister).(finish.Poller); ok {
			p.PollNow()
		}
	}
}

// RetryNow ends the backoff of a source that has failed. A running source ignores it.
func (r Ref) RetryNow() { r.system.Root.Send(r.pid, runloop.Due{}) }
