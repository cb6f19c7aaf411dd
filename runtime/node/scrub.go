package node

import (
	"sync/atomic"

	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/runtime/internal/scrub"
)

// scrubService verifies the stored data in the background. Only start sets running, once.
type scrubService struct {
	env     *environment
	running atomic.Pointer[scrub.Scrubber] // nil while there is none
}

func (s *scrubService) start() (stop func()) {
	c := s.env.Config.Scrub.WithDefaults()
	if c.Interval <= 0 {
		return nil
	}
	s.running.Store(scrub.Start(scrub.Options{Store: s.env.store, Log: s.env.Log, Tree: s.env.tree, Interval: c.Interval, Rate: c.Rate}))
	return s.running.Load().Stop
}

// status includes the counters of the tier's scrub.
func (s *scrubService) status(tier scrub.Stats) *nodestats.ScrubStatus {
	if running := s.running.Load(); running != nil {
		all := running.Stats()
		all.Bytes, all.Found, all.Errors = all.Bytes+tier.Bytes, all.Found+tier.Found, all.Errors+tier.Errors
		return new(nodestats.ScrubStatus(all))
	}
	return nil
}
