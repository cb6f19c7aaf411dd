// Package wait is a sleep that a context can end.
package wait

import (
	"context"
	"time"
)

// Sleep waits for d and says whether ctx still goes on.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}
