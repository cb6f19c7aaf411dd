package link

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAThrottleWaitsForAResponseLargerThanItsBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		newThrottle(1000)(t.Context(), 5200) // the first 200 bytes are the burst
		if took := time.Since(began); took != 5*time.Second {
			t.Errorf("5,200 bytes at 1,000 a second took %v, want 5s", took)
		}
	})
}
