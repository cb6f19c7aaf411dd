// Package coordwait waits for a group, share or transaction coordinator. franz-go does not repeat a
// failed FindCoordinator, which is how a new Kafka answers while it creates its internal topics.
package coordwait

import (
	"context"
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

// Retry repeats try while a coordinator is not ready, for up to limit. It returns the last error.
func Retry(ctx context.Context, limit time.Duration, try func() error) error {
	deadline := time.Now().Add(limit)
	for attempt := 0; ; attempt++ {
		err := try()
		if !NotReady(err) || !time.Now().Before(deadline) || pauses.Wait(ctx, attempt) != nil {
			return err
		}
	}
}
