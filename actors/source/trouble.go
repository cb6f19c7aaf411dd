package source

import (
	"time"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/actors/source/api"
)

// watched is a source whose Run goes on, retrying, while it cannot read.
type watched = api.ProblemReporter

// watch has Trouble ask src until the returned function is called.
func (s *Spec) watch(src api.Source) (end func()) {
	if w, ok := src.(watched); ok {
		s.watched.Store(&w)
	}
	if l, ok := src.(lineLoser); ok {
		s.lastLoser.Store(&l)
	}
	return func() { s.watched.Store(nil) }
}

// Trouble is why a source that runs cannot read, and since when; "" if it can.
// A Kafka source that can read names the records that it had to skip, without a time.
func (r Ref) Trouble() (reason string, since time.Time) {
	if w := r.spec.watched.Load(); w != nil {
		if p := (*w).Problem(); p != nil {
			return p.Reason, p.Since
		}
		if kafka, ok := (*w).(kafkaclient.SkipReporter); ok {
			return kafka.Skipped(), time.Time{}
		}
	}
	return "", time.Time{}
}

// lineLoser is a source whose files may vanish before they are delivered.
type lineLoser interface {
	LostLines(drained bool) int64
}

// LostLines estimates how many lines a stopped source has lost with their files. It is
// asked after the sinks have stopped, since lines in a memory channel count too.
func (r Ref) LostLines() int64 {
	if last := r.spec.lastLoser.Load(); last != nil {
		return (*last).LostLines(r.spec.flights.none())
	}
	return 0
}
