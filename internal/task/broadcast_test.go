package task

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
)

func TestABroadcastEndsEachWaitWhoseConditionHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var changed Broadcast
		var mu sync.Mutex
		count := 0
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 3)
		for _, want := range []int{1, 1, 2} {
			go func() { ended <- changed.UntilLocked(ctx, &mu, func() bool { return count >= want }) }()
		}
		synctest.Wait()
		mu.Lock()
		count++
		mu.Unlock()
		changed.Wake()
		if err := errors.Join(<-ended, <-ended); err != nil {
			t.Errorf("the waits for 1 ended with %v, want nil", err)
		}
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("the wait for 2 ended with %v, want it cancelled", err)
		}
	})
}
