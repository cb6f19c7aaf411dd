package fetcher

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
)

func TestAThrottleWaitsForAResponseLargerThanItsBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		cluster.NewThrottle(1000)(t.Context(), 5200) // the first 200 bytes are the burst
		if took := time.Since(began); took != 5*time.Second {
			t.Errorf("5,200 bytes at 1,000 a second took %v, want 5s", took)
		}
	})
}

func TestAFetchFromASilentBrokerEndsOnlyWhenAnotherLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Fetcher
		var p follower
		p.route.Store(&cluster.Route{Leader: 1})
		ctx, done := f.whileLeading(t.Context(), 1, []*follower{&p})
		defer done()
		time.Sleep(20 * time.Second)
		if ctx.Err() != nil || !f.stale.Load() {
			t.Fatalf("a slow fetch: ended with %v, leaders looked up: %v; want it to go on, and a lookup", ctx.Err(), f.stale.Load())
		}
		p.route.Store(&cluster.Route{Leader: 2})
		time.Sleep(cluster.SuspectAfter)
		if ctx.Err() == nil {
			t.Error("the fetch goes on, and its partition has another leader")
		}
	})
}

func TestMetadataComesPastASilentBrokerAndFromASlowSource(t *testing.T) {
	for want, takes := range map[time.Duration][]time.Duration{
		3 * time.Second:  {time.Hour, time.Second},
		34 * time.Second: {20 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, asked := time.Now(), 0
			err := cluster.AskAnyBroker(t.Context(), func(ctx context.Context) error {
				backoff.Sleep(ctx, takes[asked%len(takes)])
				asked++
				return ctx.Err()
			})
			if err != nil || time.Since(began) != want {
				t.Errorf("brokers that take %v: %v after %v, want an answer after %v", takes, err, time.Since(began), want)
			}
		})
	}
}
