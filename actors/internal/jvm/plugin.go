package jvm

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

// restarts spaces the restarts of a JVM. One that has run for longer than Max resets it.
var restarts = backoff.Policy{Min: 100 * time.Millisecond, Max: 30 * time.Second}

const (
	// workingRestartMax caps the wait after a JVM that handled events: its next one will too.
	workingRestartMax = time.Second
	// stopMax is how long a plugin gets to finish a call when its component stops, and then to stop.
	stopMax = 5 * time.Second
	// watchEvery is how often a source or sink is asked whether it hangs.
	watchEvery = 500 * time.Millisecond
)

// Spec is what a Plugin keeps running.
type Spec struct {
	Config
	// Adapter, Args and Handler are the arguments of Process.New, for every start.
	Adapter string
	Args    func(*Encoder)
	Handler Handler
	// Polled says that the adapter has a Runner, whose silence and failures are watched.
	Polled bool
}

// Plugin is an object in a JVM of its own, which is restarted with backoff when it ends.
// It is safe for concurrent use.
type Plugin struct {
	spec   Spec
	health health
	stop   context.CancelFunc
	done   chan struct{}
	unbind func() bool
	worked atomic.Bool // the current JVM has handled events

	mu      sync.Mutex
	object  *Object       // nil while down
	err     error         // why it is down
	started chan struct{} // closed when the next start has succeeded or failed
}

// Supervise starts a plugin, and fails if that first start does. Failures go to the Observer of
// ctx. The caller closes the plugin; stopMax after the end of ctx that happens by itself, which
// ends the calls that hang.
func Supervise(ctx context.Context, spec Spec) (*Plugin, error) {
	p := &Plugin{spec: spec, done: make(chan struct{}), started: make(chan struct{})}
	p.health.observer, _ = ctx.Value(observerKey{}).(Observer)
	if counters, ok := ctx.Value(countersKey{}).(*Counters); ok {
		p.spec.counters = func(d *Decoder) { counters.read(spec.Adapter+" "+spec.Name, d) }
	}
	object, err := p.start(ctx)
	if err != nil {
		return nil, err
	}
	p.object = object
	owner := task.Logged(spec.Log, "Java plugin supervisor")
	var lifetime context.Context
	lifetime, p.stop = context.WithCancel(context.Background())
	p.unbind = context.AfterFunc(ctx, task.Guard(owner, func() {
		task.WaitAtMost(p.done, stopMax)
		p.stop()
	}))
	task.Go(owner, func() {
		defer close(p.done)
		defer p.health.close()
		p.supervise(lifetime, object, owner)
	})
	return p, nil
}

func (p *Plugin) start(ctx context.Context) (*Object, error) {
	process, err := Start(ctx, p.spec.Config)
	if err != nil {
		return nil, err
	}
	object, err := process.New(ctx, p.spec.Adapter, p.spec.Args, p.spec.Handler)
	if err != nil {
		process.Kill()
	}
	return object, err
}

// Current returns the object, or why its JVM is down.
func (p *Plugin) Current() (*Object, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.object == nil {
		return nil, p.err
	}
	if err := p.object.process.Err(); err != nil {
		return nil, err
	}
	return p.object, nil
}

// Await returns the object. While its JVM is down, it waits for the outcome of the next start.
func (p *Plugin) Await(ctx context.Context) (*Object, error) {
	p.mu.Lock()
	started := p.started
	p.mu.Unlock()
	if object, err := p.Current(); err == nil {
		return object, nil
	}
	p.health.repeat()
	select {
	case <-started:
		return p.Current()
	case <-p.done:
		return nil, ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Call is Await and Object.Call, with Report of the outcome.
func (p *Plugin) Call(ctx context.Context, op byte, args func(*Encoder), result func(*Decoder)) error {
	object, err := p.Await(ctx)
	if err != nil {
		return err
	}
	err = object.Call(ctx, op, args, result)
	p.Report(err)
	return err
}

// Report says that the plugin has handled events (nil), or has thrown. An exception counts as a
// problem until the next success, or until none has followed for thrownFor.
func (p *Plugin) Report(err error) {
	if err == nil {
		p.worked.Store(true)
		p.health.succeeded()
	} else if thrown, ok := errors.AsType[*Error](err); ok && !thrown.Fatal {
		p.health.threw(thrown)
	}
}

// Problem returns since when the plugin has been failing and why, or a nil error.
func (p *Plugin) Problem() (since time.Time, err error) { return p.health.problem() }

// Close stops the plugin and its JVM, and returns when that has ended.
func (p *Plugin) Close() {
	p.unbind()
	p.stop()
	<-p.done
}

// set publishes the outcome of a start.
func (p *Plugin) set(object *Object, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.started)
	p.object, p.err, p.started = object, err, make(chan struct{})
}

// supervise restarts the JVM until ctx ends.
func (p *Plugin) supervise(ctx context.Context, object *Object, owner task.Owner) {
	var err error
	for failures := 0; ; failures++ {
		if object != nil {
			began := time.Now()
			err = owner.Try(func() error { return p.watch(ctx, object) })
			object.process.Kill() // after a panic it still runs
			if time.Since(began) > restarts.Max {
				failures = 0
			}
		}
		if ctx.Err() != nil {
			return
		}
		wait := restarts.Delay(failures)
		if p.worked.Swap(false) && wait > workingRestartMax {
			wait, failures = workingRestartMax, failures-1
		}
		p.health.down(err, wait)
		p.spec.Log.Warn("Java plugin failed; restarting its JVM", "err", err, "retry", wait, "stack", stackOf(err))
		if !backoff.Sleep(ctx, wait) {
			return
		}
		object = nil
		if err = owner.Try(func() (err error) { object, err = p.start(ctx); return err }); err == nil {
			p.health.up()
		}
		p.set(object, err)
	}
}

// watch returns why the object's JVM has ended. When ctx ends, it stops the JVM.
func (p *Plugin) watch(ctx context.Context, object *Object) error {
	var tick <-chan time.Time
	if p.spec.Polled {
		tick = time.Tick(watchEvery)
	}
	for {
		select {
		case <-object.process.Done():
			return object.process.Err()
		case <-ctx.Done():
			p.shutDown(object)
			return ErrClosed
		case <-tick:
			p.checkRunner(ctx, object)
		}
	}
}

func (p *Plugin) checkRunner(ctx context.Context, object *Object) {
	var silent time.Duration
	var thrown error
	if object.control(ctx, opStatus, func(d *Decoder) {
		silent, thrown = time.Duration(d.Long())*time.Millisecond, object.Failure(d)
	}) != nil {
		return // watch sees why
	}
	if thrown != nil {
		p.spec.Log.Warn("Java plugin failed; calling it again with backoff", "err", thrown, "stack", stackOf(thrown))
		p.Report(thrown)
	}
	if timeout := p.spec.Timeout; timeout > 0 && silent > timeout {
		object.process.hung("process() has neither returned nor used its channel", timeout)
	}
}

func (p *Plugin) shutDown(object *Object) {
	overdue := time.AfterFunc(stopMax, task.Guard(object.process.crashed, func() {
		p.spec.Log.Warn("Java plugin has not stopped in time; killing its JVM", "waited", stopMax)
		object.process.Kill()
	}))
	err := object.Close(context.Background())
	if overdue.Stop() && err != nil {
		p.spec.Log.Warn("Java plugin failed while stopping", "err", err, "stack", stackOf(err))
	}
	object.process.Close()
}

func stackOf(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Stack
	}
	return ""
}
