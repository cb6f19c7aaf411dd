package daemon_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
	sourceapi "github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/component"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
)

// closingSink calls itself when it is closed.
type closingSink func()

func (closingSink) Deliver(context.Context, *sinkapi.Batch) error { return nil }

func (s closingSink) Close() error {
	s()
	return nil
}

// startEndingWith starts a source and a sink that each call end as they stop.
func startEndingWith(t *testing.T, end func()) *daemon.Daemon {
	t.Helper()
	running := make(chan struct{})
	began := sync.OnceFunc(func() { close(running) })
	o := options(t)
	o.Kinds = []component.Kind{
		component.SourceKind(component.Kind{Name: "ending"}, func(component.Settings, sourceapi.Env) (sourceapi.Source, error) {
			return sourceFunc(func(ctx context.Context, _ sourceapi.Out) error {
				began()
				<-ctx.Done()
				end()
				return nil
			}), nil
		}),
		component.SinkKind(component.Kind{Name: "ending"}, func(component.Settings, sinkapi.Env) (sinkapi.Sink, error) {
			return closingSink(end), nil
		}),
	}
	o.Definitions = []deploy.Definition{inline("flume.conf", `a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = ending
a.sources.r.channels = c
a.channels.c.type = memory
a.sinks.k.type = ending
a.sinks.k.channel = c
`)}
	d := start(t, o)
	receive(t, running)
	return d
}

// The program may delete the data directory next, or start another node in it.
func TestAStopWithoutTimeReturnsAfterTheSourcesAndSinksHaveEnded(t *testing.T) {
	tier.Medium(t)
	var ended atomic.Int32
	returned := make(chan struct{})
	defer close(returned)
	d := startEndingWith(t, func() {
		task.WaitAtMost(returned, 300*time.Millisecond) // such as an fsync on a busy disk
		ended.Add(1)
	})
	must(t, stopNow(d))
	if got := ended.Load(); got != 2 {
		t.Errorf("%d of 2 components had ended when Stop returned", got)
	}
}

func TestAComponentThatHangsDoesNotHoldUpAStopWithoutTime(t *testing.T) {
	tier.Medium(t)
	release := make(chan struct{})
	defer close(release)
	d := startEndingWith(t, func() { <-release })
	stopped := make(chan error, 1)
	go func() { stopped <- stopNow(d) }()
	must(t, receive(t, stopped))
}
