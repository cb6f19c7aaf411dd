package dlq

import (
	"github.com/sluicehq/sluice/persistence/deadletter"
)

// unmaskedIn returns a test for the letters of a queue that may hold what their source masks.
// A sink's letters have passed all interceptors.
func (s *Service) unmaskedIn(queue deadletter.Name) func(*deadletter.Letter) bool {
	if !queue.Source {
		return func(*deadletter.Letter) bool { return false }
	}
	if owner, runs := s.agents(queue.Agent); runs {
		if from, runs := owner.Components.Source(queue.Component); runs {
			return from.Unmasked()
		}
	}
	return func(l *deadletter.Letter) bool { return l.MayBeUnmasked() || l.Code == deadletter.CodeDamaged }
}

// disclosure decides what one request sees of a queue's letters.
type disclosure struct {
	unmasked   func(*deadletter.Letter) bool
	unredacted bool // the caller has asked for the unmasked ones
	shown      int  // how many of those it has got
}

func (s *Service) disclosure(queue deadletter.Name, unredacted bool) *disclosure {
	return &disclosure{unmasked: s.unmaskedIn(queue), unredacted: unredacted}
}

// withholds reports whether nothing of l's event may be shown.
func (d *disclosure) withholds(l *deadletter.Letter) bool {
	if !d.unmasked(l) {
		return false
	}
	if d.unredacted {
		d.shown++
	}
	return !d.unredacted
}

// logShown leaves a trace also on a node without an audit log.
func (s *Service) logShown(queue string, d *disclosure) {
	if d.shown > 0 {
		s.log.Info("unmasked dead letters were read", "queue", queue, "letters", d.shown)
	}
}
