package kindtest_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/kindtest"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/internal/client/stall/stalltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestHTTPWithBatchesKeepsThePromisesOfASink(t *testing.T) {
	tier.Medium(t)
	sinktest.Run(t, func(t *testing.T) sinktest.Target {
		s := newService(t)
		return sinktest.Target{
			New: kindtest.Maker("http", map[string]string{"endpoint": s.URL, "batchFormat": "lines"}),
			Read: func(*testing.T) (lines []string) {
				s.mu.Lock()
				defer s.mu.Unlock()
				for line := range strings.Lines(strings.Join(s.bodies, "")) {
					lines = append(lines, strings.TrimSuffix(line, "\n"))
				}
				return lines
			},
			Break: func(*testing.T) func() {
				s.answer(http.StatusBadRequest)
				return func() { s.answer(http.StatusOK) }
			},
		}
	})
}

// The event needs two seconds, and the timeouts allow one.
func TestAnHTTPSinkWaitsWhileASlowLinkMovesBytes(t *testing.T) {
	tier.Long(t)
	for _, format := range []string{"none", "lines"} {
		server := newService(t)
		link := stalltest.NewProxy(t, server.Listener.Addr().String(), 256<<10)
		s := makeSink(t, "http", map[string]string{
			"endpoint": "http://" + link.Addr, "batchFormat": format, "connectTimeout": "500", "requestTimeout": "500",
		}, api.Env{Counters: new(api.Counters)})
		if err := kindtest.DeliverTo(t, s, strings.Repeat("x", 512<<10)); err != nil {
			t.Errorf("%s, on a slow link: %v", format, err)
		}
		link.Frozen.Store(true)
		if err := kindtest.DeliverTo(t, s, "x"); err == nil || !strings.Contains(err.Error(), "no response within 1s") {
			t.Errorf("%s, on a dead link: %v", format, err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}
