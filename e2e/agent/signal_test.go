package agent

import (
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// A service manager may stop what it has just been told is ready.
func TestWhoIsReadyStopsInOrder(t *testing.T) {
	tier.Slow(t)
	l := harness.NewLogAgent(t, rand.New(rand.NewPCG(1, 1)), harness.LogAgentSettings{Channel: "memory", Sinks: 1})
	interrupted := 130 // as shells expect it of what Ctrl-C ended
	for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGTERM, syscall.SIGINT, syscall.SIGTERM} {
		want := 0
		if s == syscall.SIGINT {
			want = interrupted
		}
		n := l.Start()
		n.MustBeReady()
		n.Cmd.Process.Signal(s)
		if code := n.ExitCode(); code != want {
			t.Fatalf("%v right after being ready: %v, want exit code %d\n%s", s, n.Err, want, n.Messages())
		}
	}
}
