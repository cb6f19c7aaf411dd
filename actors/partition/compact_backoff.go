package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/internal/period"
)

// errPostponed marks a pass that was not attempted.
var errPostponed = errors.New("postponed")

// spaceBackoff postpones a compaction whose copy did not fit, until it does. New records may make
// the copy smaller, which only reading the partition can tell, so the backoff also expires.
type spaceBackoff struct {
	config    *Config
	copyBytes int64
	until     time.Time
}

// spaceBackoffFactor times the duration of an attempt passes before the next.
const spaceBackoffFactor = 10

func newSpaceBackoff(c *Config, copyBytes int64, began, now time.Time) *spaceBackoff {
	wait := max(period.Wait(30*time.Second, 3*time.Second), spaceBackoffFactor*now.Sub(began))
	return &spaceBackoff{c, copyBytes, now.Add(wait)}
}

// check returns errPostponed while the backoff holds. noSpace is why the copy does not fit now, or nil.
func (b *spaceBackoff) check(c *Config, noSpace error, now time.Time) error {
	if noSpace == nil || !now.Before(b.until) || !b.config.compactsLike(c) {
		return nil
	}
	return fmt.Errorf("%w: %w", errPostponed, noSpace)
}
