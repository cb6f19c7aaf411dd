package taildir

import (
	"context"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/period"
)

// retire closes files that have been idle, after emitting what is left of
// them, and follows those no more that do not match.
func (t *taildir) retire(ctx context.Context) error {
	now, s := time.Now(), &t.schedule
	if s.nextRetire.IsZero() || now.Before(s.nextRetire) {
		return nil
	}
	s.nextRetire = time.Time{}
	clear(t.inodes)
	for _, f := range slices.Clone(t.order) {
		if f.dirty || f.f == nil && f.listed && f.pos >= f.size {
			continue // a turn schedules the next look at it
		}
		quiet := f.quietSince()
		due := quiet.Add(t.idle)
		if !t.lastRun {
			due = later(due, f.recheck)
		}
		if now.Before(due) {
			s.retireBy(due)
			continue
		}
		if t.awaitsWriter(f) {
			t.text.waiting.expire(f, s)
			f.recheck = now.Add(max(t.idle, recheckMin))
			s.retireBy(f.recheck)
			continue
		}
		if f.f != nil || f.pos < f.size {
			if _, err := t.turn(ctx, f, true); err != nil {
				return err
			}
			if f.dirty || f.grew.After(quiet) && f.pos < f.size {
				continue
			}
		}
		if !f.listed {
			if err := t.leave(ctx, f); err != nil {
				return err
			}
		}
		f.close()
		period.IdleFiles.Fired()
	}
	t.order = slices.DeleteFunc(t.order, t.hasLeft)
	s.prune()
	// Files become idle one after the other; they are retired in groups.
	if soonest := time.Now().Add(time.Duration(len(t.order)) * 10 * time.Microsecond); !s.nextRetire.IsZero() && s.nextRetire.Before(soonest) {
		s.nextRetire = soonest
	}
	return nil
}
