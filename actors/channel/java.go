package channel

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
)

// The operations of the host's ChannelAdapter.
const (
	opPut    = 1
	opTake   = 2
	opCommit = 3
)

const (
	// javaTransaction is the size of transactions without a transactionCapacity: a memory channel's default.
	javaTransaction = 100
	// javaPoll is the pause after a take that found nothing, unless a put ends it.
	javaPoll = 250 * time.Millisecond
	// javaFullPause is the pause before a put that may wait is offered to a full channel again.
	javaFullPause = 20 * time.Millisecond
	// javaCommitMax is how long a commit may go on once the channel stops.
	javaCommitMax = 2 * time.Second
)

var javaStarts = backoff.Policy{Min: 250 * time.Millisecond, Max: 30 * time.Second}

// javaChannel is a Flume Channel in a JVM, as what a Remote holds. One take transaction is open
// at a time: its events lie in memory for the sinks, and it is committed when they have settled them.
type javaChannel struct {
	spec        jvm.Spec
	transaction int
	durable     bool // the class is known to store its events
	counters    jvm.Counters
	plugin      atomic.Pointer[jvm.Plugin] // nil until a start has succeeded
	tried       chan struct{}              // closed after the first start, also one that failed
	trying      sync.Once
	arrived     chan struct{}

	mu      sync.Mutex
	inside  int64  // events that were put and not taken; negative while a take overtakes the reply to its put
	putting int    // puts under way
	puts    uint64 // puts that have ended
}

// NewJava makes the content of a channel that is a Java class. It starts nothing.
func NewJava(name string, s topologies.Settings, log *slog.Logger) (*Remote, error) {
	config, err := jvm.ConfigFor(s, log)
	if err != nil {
		return nil, err
	}
	k := &Remote{log: log, wanted: make(chan struct{}), running: make(chan struct{}, 1)}
	k.java = &javaChannel{transaction: javaTransaction, tried: make(chan struct{}), arrived: make(chan struct{}, 1)}
	class, _ := javaclass.Of(s.Kind())
	k.java.durable = class.Durable
	k.java.spec = jvm.Spec{Config: config, Adapter: "ChannelAdapter", Args: func(e *jvm.Encoder) {
		e.Text(name)
		e.Component(s)
	}}
	if n, err := strconv.Atoi(strings.TrimSpace(s.String("transactionCapacity"))); err == nil && n > 0 {
		k.java.transaction = min(n, RemoteCapacity)
	}
	return k, nil
}

// java is nil unless the channel is a Java class.
func (s *Spec) java() *javaChannel {
	if s.Remote == nil {
		return nil
	}
	return s.Remote.java
}

// Java reports whether the channel is a Java class.
func (r Ref) Java() bool { return r.spec.java() != nil }

// Volatile reports whether the events in the channel may be gone when it stops. Sources treat
// every Java class as Durable, but only some are known to be.
func (r Ref) Volatile() bool { return !r.Durable() || r.Java() && !r.spec.java().durable }

// JavaCounters are what such a channel counts itself, by group and name.
func (r Ref) JavaCounters() map[string]map[string]string {
	if j := r.spec.java(); j != nil {
		return j.counters.Groups()
	}
	return nil
}

// javaObserver shows a failing plugin as the channel's trouble.
type javaObserver struct {
	supervise.ChildObserver
	health *remoteHealth
}

func (o javaObserver) Failed(err error, retry time.Duration) {
	o.health.fail(err, forever)
	o.ChildObserver.Failed(err, retry)
}

func (o javaObserver) Recovered(restarted bool) {
	o.health.recover()
	o.ChildObserver.Recovered(restarted)
}

// run keeps the JVM running until ctx ends, and feeds the sinks once one takes.
func (j *javaChannel) run(ctx context.Context, k *Remote, to Ref) {
	plugin := j.start(ctx, javaObserver{supervise.ChildObserver{Tree: to.spec.tree, PID: to.pid, Optional: true}, &k.health})
	if plugin == nil {
		return
	}
	defer plugin.Close()
	asker := ask.NewAsker(to.system)
	defer asker.Close()
	_ = task.Wait(ctx, k.wanted)
	for ctx.Err() == nil {
		if err := j.forward(ctx, plugin, to, asker); err != nil && ctx.Err() == nil {
			j.spec.Log.Warn("cannot take from the channel", "err", err, "retry", remotePause)
			plugin.Report(err)
			backoff.Sleep(ctx, remotePause)
		}
	}
}

// start returns nil if ctx ends before a start succeeds.
func (j *javaChannel) start(ctx context.Context, observer javaObserver) *jvm.Plugin {
	tried := func() { j.trying.Do(func() { close(j.tried) }) }
	defer tried()
	for failures := 0; ctx.Err() == nil; failures++ {
		plugin, err := jvm.Supervise(jvm.WithCounters(jvm.WithObserver(ctx, observer), &j.counters), j.spec)
		if err == nil {
			j.plugin.Store(plugin)
			observer.Recovered(false)
			return plugin
		}
		if ctx.Err() == nil {
			wait := javaStarts.Delay(failures)
			j.spec.Log.Warn("cannot start the channel", "err", err, "retry", wait)
			observer.Failed(err, wait)
			tried()
			backoff.Sleep(ctx, wait)
		}
	}
	return nil
}

func (j *javaChannel) awaitStart(ctx context.Context) error {
	return task.Wait(ctx, j.tried)
}

// put stores s in transactions of the channel's size. After an error the channel may have a part.
// A patient put waits while the channel is full.
func (j *javaChannel) put(ctx context.Context, s *record.Slab, patient bool) error {
	if err := j.awaitStart(ctx); err != nil {
		return err
	}
	plugin := j.plugin.Load()
	if plugin == nil {
		return errors.New("its Java class has not started; see sluice health")
	}
	for first := 0; first < s.Len(); {
		part := record.View{Slab: s, First: first, Count: min(j.transaction, s.Len()-first)}
		stored, err := j.putPart(ctx, plugin, part)
		switch {
		case err != nil:
			return err
		case stored:
			first += part.Count
		case !patient:
			return ErrFull
		default:
			if !backoff.Sleep(ctx, javaFullPause) {
				return ctx.Err()
			}
		}
	}
	return nil
}

func (j *javaChannel) putPart(ctx context.Context, plugin *jvm.Plugin, part record.View) (stored bool, err error) {
	j.mu.Lock()
	j.putting++
	j.mu.Unlock()
	err = plugin.Call(ctx, opPut, func(e *jvm.Encoder) { e.Events(part) }, func(d *jvm.Decoder) { stored = d.Bool() })
	j.mu.Lock()
	defer j.mu.Unlock()
	j.putting, j.puts = j.putting-1, j.puts+1
	if stored {
		j.inside += int64(part.Count)
	}
	if j.putting == 0 {
		j.inside = max(0, j.inside)
	}
	task.Notify(j.arrived)
	return stored, err
}

// held is how many events are known to be in the Java object, beside those of the open transaction.
func (j *javaChannel) held() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return max(0, j.inside)
}

// forward gives the events of one transaction to the sinks, and commits it after them.
func (j *javaChannel) forward(ctx context.Context, plugin *jvm.Plugin, to Ref, asker *ask.Asker) error {
	object, err := plugin.Await(ctx)
	if err != nil {
		return err
	}
	j.mu.Lock()
	puts, most := j.puts, int64(j.transaction)
	if j.inside > 0 {
		most = min(most, j.inside) // a take beyond the last event waits for keep-alive
	}
	j.mu.Unlock()
	var slab *record.Slab
	if err := object.Call(ctx, opTake, func(e *jvm.Encoder) { e.Int(int(most)) }, func(d *jvm.Decoder) { slab = d.Events() }); err != nil {
		return err
	}
	taken := slab.Len()
	if taken == 0 {
		slab.Release()
		j.foundEmpty(puts)
		select {
		case <-j.arrived:
		case <-time.After(javaPoll):
		case <-ctx.Done():
		}
		return nil
	}
	slab.SetTime(time.Now().UnixMilli())
	bytes := room(slab)
	if err := to.reserve(ctx, asker, new(Reserve), taken, bytes, 0); err != nil {
		slab.Release()
		return err // the next take rolls back
	}
	settled, settle := context.WithCancel(context.Background())
	defer settle()
	to.spec.inbox.put(arrival{batch: slab, bytes: bytes, mark: Mark{Settled: func(uint64) { settle() }}, foreign: true})
	to.system.Root.Send(to.pid, Stored{})
	j.mu.Lock()
	if j.inside -= int64(taken); j.putting == 0 {
		j.inside = max(0, j.inside) // the others are from an earlier run
	}
	j.mu.Unlock()
	_ = task.Wait(ctx, settled.Done())
	if settled.Err() == nil {
		return nil // closing rolls back
	}
	patient, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(javaCommitMax, cancel) })()
	return object.Call(patient, opCommit, nil, nil)
}

// foundEmpty stops counting events that the channel has taken and does not have. puts is from before the take.
func (j *javaChannel) foundEmpty(puts uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.puts == puts && j.inside > 0 {
		j.spec.Log.Warn("the channel is empty, but events that it accepted have not come out: it dropped them, delays them, or lost them with its JVM", "events", j.inside)
		j.inside = 0
	}
}
