package internal_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/membudget"
)

func TestClaimsOverTheLimitWaitButForOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := membudget.NewPool(1000)
		fits, overdraft, waits, small := p.Lease(), p.Lease(), p.Lease(), p.Lease()
		fits.Wait(700, nil)
		overdraft.Wait(5000, nil)
		go waits.Wait(700, nil)
		synctest.Wait()
		if s := p.Stats(); s.Used != 5700 || s.Waiting != 1 || fits.Starves() {
			t.Fatalf("%+v, want 5700 used and one claim that has only just begun to wait", s)
		}
		small.Wait(30, nil) // would deadlock if it had to queue
		time.Sleep(time.Second)
		if !fits.Starves() || waits.Starves() {
			t.Error("holders, and only they, must learn that a claim starves")
		}
		overdraft.Release()
		synctest.Wait()
		if s := p.Stats(); s.Used != 1430 || s.Waiting != 0 || s.Waits != 1 {
			t.Fatalf("%+v, want the waiting claim granted", s)
		}
	})
}

func TestACancelledClaimTakesNothing(t *testing.T) {
	p := membudget.NewPool(100)
	holder, late := p.Lease(), p.Lease()
	holder.Wait(500, nil)
	cancel := make(chan struct{})
	close(cancel)
	if late.Wait(500, cancel) || late.Try(80) {
		t.Error("granted beyond the limit")
	}
	holder.Release()
	if s := p.Stats(); s.Used != 0 || s.Waiting != 0 {
		t.Errorf("afterwards: %+v", s)
	}
}

// synctest fails the test if all goroutines block.
func TestHoldersThatWaitForMoreDoNotDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := membudget.NewPool(1000)
		var all sync.WaitGroup
		for range 200 {
			all.Go(func() {
				l := p.Lease()
				defer l.Release()
				for _, n := range []int64{20, 100, 400} {
					l.Wait(n, nil)
					if used := p.Stats().Used; used > 1000+520 {
						t.Errorf("%d bytes in use, more than the limit and one lease", used)
					}
					time.Sleep(time.Millisecond)
				}
			})
		}
		all.Wait()
		if used := p.Stats().Used; used != 0 {
			t.Errorf("%d bytes are left in use", used)
		}
	})
}

func TestASmallClaimDoesNotWaitBehindAllLargeOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := membudget.NewPool(1000)
		hold := func(n int64) {
			l := p.Lease()
			l.Wait(n, nil)
			time.Sleep(time.Second)
			l.Release()
		}
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() { hold(5000) })
		}
		synctest.Wait()
		began := time.Now()
		hold(900)
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("served after %v", took)
		}
		all.Wait()
	})
}
