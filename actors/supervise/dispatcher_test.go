package supervise

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestActorsThatBlockDelayNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const mailboxes = 100 * mailboxesPerWorker
		d, release := newDispatcher(), make(chan struct{})
		defer close(release)
		for _, every := range []int{1, 7, mailboxes} {
			var ran atomic.Int64
			for i := range mailboxes {
				d.Schedule(func() {
					ran.Add(1)
					if i%every == 0 {
						<-release
					}
				})
			}
			synctest.Wait()
			if got := ran.Load(); got != mailboxes {
				t.Errorf("one in %d blocks: %d mailboxes ran, want %d", every, got, mailboxes)
			}
		}
	})
}
