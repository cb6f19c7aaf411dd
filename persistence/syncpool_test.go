package persistence

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestACongestedPoolWidensAgainAndFinishesEveryLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var workers sync.WaitGroup
		var begun atomic.Int32
		fsync := make(chan struct{})
		p := newSyncPool(8, &workers, func(*Log, *group) { begun.Add(1); <-fsync })
		congest := func() {
			p.sharedCommitted(time.Millisecond, 100)
			p.sharedCommitted(time.Second, 100)
		}
		expect := func(when string, want int32) {
			if synctest.Wait(); begun.Load() != want {
				t.Errorf("%s: %d fsyncs have begun, want %d", when, begun.Load(), want)
			}
		}
		congest()
		for range 12 {
			p.add(new(Log))
		}
		expect("on a congested disk", 3)
		fsync <- struct{}{}
		expect("after one has ended", 4)
		time.Sleep(time.Second)
		fsync <- struct{}{}
		expect("after the congestion", 2+8)
		congest()
		p.stop()
		close(fsync)
		workers.Wait()
		expect("after the stop", 12)
	})
}
