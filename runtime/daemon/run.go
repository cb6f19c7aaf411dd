package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/shutdown"
)

// ErrInterrupted is what a Standalone Run returns after SIGINT, or after a second
// signal cut the drain short. Shells expect exit code 130 then.
var ErrInterrupted = errors.New("interrupted")

const (
	// repeatWindow is how long further signals count as the same request to stop:
	// timeout(1), for instance, signals a process and then its group.
	repeatWindow = 500 * time.Millisecond
	// forcedStopTimeout is how long an immediate stop may take to be orderly.
	forcedStopTimeout = time.Second
	// closeAllowance is how long systemd waits after the drain, for the store to close.
	closeAllowance = 30 * time.Second
)

// Run starts a daemon, runs it until ctx ends or a fatal error occurs, and stops it
// within Config.Drain. It returns nil after a clean stop: one that lost no
// events with a memory channel, and left none staged for S3.
//
// With Options.Standalone, SIGTERM and SIGINT stop it too, a second signal stops it
// without draining, and SIGHUP reloads the topology files and the certificates.
//
// A standalone broker with KAFKA_ZOOKEEPER_CONNECT is restarted once, as a cluster node, when
// another registers there. Options.OnReady is then called again.
func Run(ctx context.Context, o Options) error {
	r := runner{}
	if o.Standalone {
		r.signals = make(chan os.Signal, 4)
		signal.Notify(r.signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
		defer signal.Stop(r.signals)
		surviveClosedOutput()
	}
	starting, release := context.WithCancel(ctx)
	defer release()
	if o.Standalone {
		starting, release = signal.NotifyContext(starting, os.Interrupt, syscall.SIGTERM)
		defer release()
	}
	for {
		if err := r.runOnce(ctx, starting, o); !errors.Is(err, errRestart) {
			return err
		}
	}
}

// errRestart means that the daemon has stopped cleanly, and is to be started again.
var errRestart = errors.New("restart")

// runOnce runs one daemon. starting ends with ctx, or with the first signal to stop.
func (r runner) runOnce(ctx, starting context.Context, o Options) (err error) {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	starting, started := context.WithCancel(starting)
	defer started()
	if r.Daemon, err = open(starting, o, func() { end(errRestart) }); err != nil {
		if errors.Is(err, context.Canceled) { // stopped while it waited for its predecessor or ZooKeeper
			return r.interruption()
		}
		return err
	}
	err = r.start(starting)
	if starting.Err() != nil {
		r.out.say("stopping before the node was ready")
		return r.drain(r.awaitStop(ctx, func() {}), time.Now())
	}
	if err != nil {
		return r.abort(err)
	}
	started()
	r.ready()
	r.notify("READY=1")
	return r.run(ctx)
}

// runner turns a context and signals into the stop of a daemon.
type runner struct {
	*Daemon
	signals chan os.Signal // nil unless Standalone
}

// interruption returns ErrInterrupted if SIGINT has arrived. No signal is received after it.
func (r runner) interruption() error {
	signal.Stop(r.signals) // returns once a signal in flight is delivered
	for len(r.signals) > 0 {
		if <-r.signals == os.Interrupt {
			return ErrInterrupted
		}
	}
	return nil
}

func (r runner) run(ctx context.Context) error {
	// A reload may wait for a sink or a registry, and must not delay the signal to stop.
	reloads, stopping := make(chan struct{}, 1), make(chan struct{})
	task.Keep(stopping, task.Logged(r.o.Log, "reload"), func() { r.reloadOn(context.WithoutCancel(ctx), reloads, stopping) })
	why := r.awaitStop(ctx, func() { task.Notify(reloads) })
	close(stopping)
	asked := time.Now()
	if task.Closed(r.done) {
		return r.stopErr
	}
	if why == nil && errors.Is(context.Cause(ctx), errRestart) {
		return r.stopForRestart()
	}
	return r.drain(why, asked)
}

// stopForRestart leaves signals to the next start, and does not tell systemd of a stop.
func (r runner) stopForRestart() error {
	r.out.say("another broker has registered in ZooKeeper: restarting as a cluster node")
	ctx, cancel := context.WithTimeout(context.Background(), r.o.Config.Drain)
	defer cancel()
	if err := errors.Join(r.Stop(ctx), r.leftBehind()); err != nil {
		return err
	}
	return errRestart
}

func (r runner) reloadOn(ctx context.Context, reloads, stopping <-chan struct{}) {
	for {
		select {
		case <-stopping:
			return
		case <-reloads:
			r.node.Security.Certs.Reload()
			r.out.say("reloading the topology files")
			r.deploys.ReloadAll(ctx)
		}
	}
}

// awaitStop returns the signal that asks for a stop, or nil if ctx or the daemon ends.
func (r runner) awaitStop(ctx context.Context, reload func()) os.Signal {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.done:
			return nil
		case s := <-r.signals:
			if s != syscall.SIGHUP {
				return s
			}
			reload()
		}
	}
}

// drain stops the daemon, which was asked to at the given time, and reports progress.
func (r runner) drain(why os.Signal, asked time.Time) error {
	r.out.say("draining: sources stop, sinks deliver; %s%s", backlog(r.node.Reporter.Status()), r.forceHint())
	r.notify("STOPPING=1")
	// The unit's own timeout need not know --drain.
	r.notify(fmt.Sprint("EXTEND_TIMEOUT_USEC=", (r.o.Config.Drain + closeAllowance).Microseconds()))
	ctx, force := context.WithDeadline(context.Background(), asked.Add(r.o.Config.Drain))
	defer force()
	if r.o.Standalone {
		ctx = shutdown.BeforeExit(ctx)
	}
	task.Go(task.Logged(r.o.Log, "shutdown"), func() { _ = r.Stop(ctx) }) // kept in stopErr
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var giveUp <-chan time.Time
	for {
		select {
		case <-r.done:
			r.stopped(asked)
			left := r.leftBehind()
			if giveUp != nil || why == os.Interrupt {
				if left != nil { // the command prints no error of an interrupted stop
					r.out.warn("%v", left)
				}
				return errors.Join(ErrInterrupted, r.stopErr, left)
			}
			if left != nil {
				return errors.Join(r.stopErr, left)
			}
			return r.stopErr
		case <-giveUp:
			r.stopped(asked)
			return ErrInterrupted
		case <-tick.C:
			r.out.say("draining: %s%s", backlog(r.node.Reporter.Status()), r.forceHint())
		case s := <-r.signals:
			if giveUp == nil && s != syscall.SIGHUP && time.Since(asked) >= repeatWindow {
				r.out.say("stopping before everything is delivered; events in durable channels stay on disk")
				force()
				giveUp = time.After(forcedStopTimeout)
			}
		}
	}
}

func (r runner) stopped(asked time.Time) {
	r.out.say("stopped after %d ms", time.Since(asked).Milliseconds())
}

func (r runner) forceHint() string {
	if r.signals == nil {
		return ""
	}
	return "; signal again to stop now"
}

func (r runner) notify(state string) {
	if r.o.Standalone {
		notifySystemd(state)
	}
}
