package kafkaclient

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
)

// sessionErrors notes the failures of one client's group session when they happen. The poll
// that also reports them may come after the member has rejoined, and nothing would clear them then.
type sessionErrors struct {
	group    string
	health   *consumerHealth
	unpolled atomic.Int64 // noted, and still to come from a poll
}

// OnGroupManageError is franz-go's hook. It runs before the error is queued for a poll.
func (s *sessionErrors) OnGroupManageError(err error) {
	s.unpolled.Add(1)
	s.note(err)
}

// polled notes what the hook is not told: failing heartbeats under group.protocol=consumer.
func (s *sessionErrors) polled(err error) {
	if s.unpolled.Load() > 0 {
		s.unpolled.Add(-1)
		return
	}
	s.note(err)
}

func (s *sessionErrors) note(err error) {
	s.health.fail(wholeGroup, fmt.Errorf("cannot join group %s: %w%s", s.group, explain(err), joinHint(err)))
}

func joinHint(err error) string {
	switch {
	case errors.Is(err, kerr.InconsistentGroupProtocol):
		return " Set partition.assignment.strategy to an assignor that the other members have."
	case errors.Is(err, kerr.InvalidSessionTimeout):
		return " Change session.timeout.ms."
	case errors.Is(err, kerr.FencedInstanceID):
		return " Give every agent its own group.instance.id."
	}
	return ""
}
