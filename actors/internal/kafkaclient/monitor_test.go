package kafkaclient

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAWriteIsAProblemOnlyOnceItStopsMoving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Monitor{probed: make(chan struct{}), writes: map[*write]bool{}}
		close(m.probed)
		began, slow := time.Now(), 10*time.Minute
		defer m.Writing(func() uint64 { return uint64(min(time.Since(began), slow)) })()
		for m.Problem() == nil {
			time.Sleep(probeEvery)
			m.writesMoved()
		}
		if took, want := time.Since(began), slow+stallAfter+time.Second; took != want {
			t.Errorf("a problem after %v, want %v", took, want)
		}
	})
}
