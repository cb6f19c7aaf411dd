// Package coordwait waits for a group, share or transaction coordinator. franz-go does not repeat a
// failed FindCoordinator, which is how a new Kafka answers while it creates its internal topics.
package coordwait

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/backoff"
)

var pauses = backoff.Policy{Min: 50 * time.Millisecond, Max: 500 * time.Millisecond}

// NotReady reports whether err says that a coordinator is loading, moving or not yet elected.
func NotReady(err error) bool {
	return errors.Is(err, kerr.CoordinatorLoadInProgress) || errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, kerr.NotCoordinator) ||
		errors.Is(err, ErrNoCoordinator)
}

// For is the rule that retries while a coordinator is not ready, for up to limit.
func For(limit time.Duration) backoff.Rule { return pauses.For(limit).If(NotReady) }
