package cluster

import (
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestAFleetWorksOnAfterItsActorsAreKilled(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	h := f.host("web-1", "--label", "role=web", "--allow-chaos").start()
	killAll := func() {
		killActors(t, f.Nodes[1].Data, "fleet-coordinator", "fleet-sessions", "fleet-stops")
		killActors(t, h.data, "fleet-ledger", "fleet-reconciler", "fleet-link")
		f.awaitConnected(1)
	}

	killAll()
	f.run(0, "done, 1 of 1 host updated", "deploy", f.topology(), "--soak", "2s")
	h.write(2000)
	killAll()
	h.write(10)
	if duplicates := f.awaitLines(); duplicates != 0 {
		t.Errorf("%d lines are in the topic twice", duplicates)
	}
	f.awaitLedger()

	// The link outlasts the host's node, to send the final report.
	h.Stop()
	f.await("the host is stopped", func(v admin.Fleet) bool { return v.Totals.Stopped == 1 })
	if h.Said("cannot send this host's final report") > 0 {
		t.Errorf("the link has ended too early:\n%s", h.Messages())
	}
}

// killActors kills actors of the process whose data is in dir, and waits for their restarts.
func killActors(t *testing.T, dir string, paths ...string) {
	t.Helper()
	before := harness.Actors(t, dir)
	for _, path := range paths {
		harness.ExpectExit(t, 0, "done", "actor", "kill", path, "--server", dir)
	}
	for _, path := range paths {
		harness.Until(t, path+" runs again", func() bool {
			now := harness.Actors(t, dir)[path]
			return now.State == "RUNNING" && now.Restarts > before[path].Restarts
		})
	}
}
