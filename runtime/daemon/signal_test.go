package daemon_test

import (
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/topologies"
)

// A service manager does not say it twice, and then kills.
func TestAProcessThatIsToldToStopWhileItDeploysItsFilesStops(t *testing.T) {
	heard := make(chan os.Signal, 1)
	signal.Notify(heard, syscall.SIGTERM)
	defer signal.Stop(heard)
	o := options(t)
	o.Standalone, o.Ephemeral = true, true
	o.Files = []string{writeFile(t, "flume.conf", `a1.sources = r1
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = seq
a1.sources.r1.channels = c1
a1.channels.c1.type = memory
a1.sinks.k1.type = null
a1.sinks.k1.channel = c1
`)}
	o.OnDeploy = func(*topologies.Topology) {
		if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
			t.Error(err)
		}
		<-heard
	}
	ended := make(chan error, 1)
	go func() { ended <- daemon.Run(t.Context(), o) }()
	select {
	case err := <-ended:
		if err != nil {
			t.Errorf("got %v, want an end without an error", err)
		}
	case <-time.After(30 * time.Second):
		t.Fatal("30 s later it still runs")
	}
}
