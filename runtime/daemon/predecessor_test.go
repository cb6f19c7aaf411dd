package daemon_test

import (
	"context"
	"errors"
	"net"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
)

// undeliverable holds an event in memory, so its stop takes all of the drain.
const undeliverable = monitored + `a.sources = r
a.sources.r.type = org.apache.flume.source.StressSource
a.sources.r.maxTotalEvents = 1
a.sources.r.channels = c
a.sinks.k.type = file_roll
a.sinks.k.sink.directory = ` + os.DevNull + "/out"

// onWaiting is a daemon's Progress. It is called when the start says that it waits.
type onWaiting func()

func (call onWaiting) Write(line []byte) (int, error) {
	if strings.HasPrefix(string(line), "waiting: ") {
		call()
	}
	return len(line), nil
}

func TestAStartWaitsForThePortOfAStoppingProcessWithAnotherStore(t *testing.T) {
	tier.Medium(t)
	if runtime.GOOS != "linux" {
		t.Skip("needs abstract Unix sockets")
	}
	for name, use := range map[string]func(o *daemon.Options, addr string){
		"http": func(o *daemon.Options, addr string) { o.Config.HTTP = addr },
		"monitoring": func(o *daemon.Options, addr string) {
			_, port, _ := net.SplitHostPort(addr)
			o.Properties = map[string]string{"flume.monitoring.type": "http", "flume.monitoring.port": port}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr, err := freeport.Addr()
			if err != nil {
				t.Fatal(err)
			}
			first, next := options(t), options(t)
			use(&first, addr)
			use(&next, addr)
			first.Definitions = []deploy.Definition{inline("a.conf", undeliverable)}
			old := start(t, first)
			until(t, "the channel holds the event", func() bool { return held(old) == 1 })
			if _, err := daemon.Start(t.Context(), next); !errors.Is(err, syscall.EADDRINUSE) {
				t.Fatalf("beside a process that is not stopping: got %v, want the port in use", err)
			}

			draining, endDrain := context.WithTimeout(t.Context(), patience)
			var stopping task.Group
			defer stopping.Wait()
			defer endDrain()
			stopping.Start(func() { _ = old.Stop(draining) })
			next.Progress = onWaiting(endDrain)
			start(t, next)
			if draining.Err() == nil {
				t.Error("the start did not say that it waits")
			}
		})
	}
}
