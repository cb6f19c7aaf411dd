package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/period"
)

func TestProbationDoublesWithEachRelapseAndIsForgiven(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p probation
		if p.update(false) {
			t.Error("on probation without a fault")
		}
		relapse := func(want time.Duration) {
			t.Helper()
			p.update(true)
			began := time.Now()
			for p.update(false) {
				time.Sleep(time.Second)
			}
			if got := time.Since(began); got != want {
				t.Errorf("the probation lasts %v, want %v", got, want)
			}
		}
		relapse(10 * time.Second)
		relapse(20 * time.Second)
		relapse(40 * time.Second)
		time.Sleep(period.ProbationReset.Default)
		relapse(10 * time.Second)
	})
}
