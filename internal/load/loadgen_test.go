package load_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/load/loadgen"
)

func TestALateSenderMakesUpForAtMostItsBurst(t *testing.T) {
	for burst, want := range map[int]int{loadgen.CatchUp: 1000, 1: 1} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			pacer := loadgen.NewPacer(start, 100, burst)
			for range 101 {
				pacer.Wait(t.Context())
			}
			if took := time.Since(start); took != time.Second {
				t.Errorf("burst %d: record 100 was due after %v, want 1s", burst, took)
			}
			if due := pacer.Take(start.Add(11*time.Second), 5000); due != want {
				t.Errorf("burst %d: %d records are due after a stall of 10s, want %d", burst, due, want)
			}
		})
	}
}
