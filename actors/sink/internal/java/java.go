// Package java runs a sink that is a Java class, in a JVM of its own.
//
// A Flume sink pulls: it decides how many events make a transaction, and may wait for more. So the
// sink actor does not deliver a batch, but offers events for a [Turn] and hears how many are committed.
package java

import (
	"context"
	"errors"
	"strings"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// The operations of the host's SinkAdapter.
const (
	opOffer  = 1
	opFinish = 2
)

// sparkSink blocks in process() for good, and waits for Spark to ask for events.
const sparkSink = "org.apache.spark.streaming.flume.sink.SparkSink"

// Sink is a Java sink. It works after Start.
type Sink struct {
	spec   jvm.Spec
	plugin *jvm.Plugin
}

// New is the api.Factory of Java sinks. It starts nothing.
func New(settings topologies.Settings, env api.Env) (api.Sink, error) {
	config, err := jvm.ConfigFor(settings, env.Log)
	if err != nil {
		return nil, err
	}
	if !env.Compat {
		settings = jvm.WithSafeKafkaDefaults(settings)
	}
	if config.Name == sparkSink && !settings.Has(jvm.TimeoutProperty) {
		config.Timeout = 0
	}
	return &Sink{spec: jvm.Spec{Config: config, Adapter: "SinkAdapter", Polled: true, Args: func(e *jvm.Encoder) {
		e.Text(env.Name)
		e.Text(strings.TrimSpace(settings.String("channel")))
		e.Long(config.Timeout.Milliseconds())
		e.Component(settings)
	}}}, nil
}

// Start starts the plugin. See jvm.Supervise for ctx.
func (s *Sink) Start(ctx context.Context) (err error) {
	s.plugin, err = jvm.Supervise(ctx, s.spec)
	return err
}

// Deliver implements api.Sink, and always fails.
func (s *Sink) Deliver(context.Context, *api.Batch) error {
	return errors.New("a Java sink takes its events itself, and runs only in an agent")
}

// Problem implements api.ProblemReporter.
func (s *Sink) Problem() *api.Problem {
	if s.plugin == nil {
		return nil
	}
	if since, err := s.plugin.Problem(); err != nil {
		return &api.Problem{Reason: err.Error(), Since: since}
	}
	return nil
}

// Close implements api.Sink.
func (s *Sink) Close() error {
	s.Abandon()
	return nil
}

// Abandon implements api.Abandoner. The plugin has no state in sluice, so it may stop in order.
func (s *Sink) Abandon() {
	if s.plugin != nil {
		s.plugin.Close()
	}
}

// Turn is a series of offers to one JVM. It is over when all offered events are committed, or after an error.
type Turn struct {
	plugin *jvm.Plugin
	object *jvm.Object
	shared bool
	begun  bool
}

// Progress is what a sink has done since the previous call.
type Progress struct {
	// Committed counts events in the order in which they were offered. It also holds with an error.
	Committed int
	// WantsMore says that a take waits for the next Offer, which may be empty.
	WantsMore bool
	// Patient says that this take should wait a moment if the channel is empty.
	Patient bool
	// Skipped are those of the committed events that the sink has not written, in order.
	Skipped []Skipped
}

// Skipped is an event that a sink could not serialize.
type Skipped struct {
	// Position counts the committed events before it.
	Position int
	// Event is a copy. The receiver releases its slab.
	Event  record.View
	Reason string
}

func readSkipped(d *jvm.Decoder) (list []Skipped) {
	if !d.Bool() {
		return nil
	}
	events := d.Events()
	defer events.Release()
	for i := range events.Len() {
		events.Retain()
		list = append(list, Skipped{Position: d.Int(), Event: record.View{Slab: events, First: i, Count: 1}, Reason: d.Text()})
	}
	return list
}

// Begin starts a turn. shared says that the other sinks of a group could take it instead: the turn
// is then kept short, and Begin does not wait for a JVM that is down.
func (s *Sink) Begin(ctx context.Context, shared bool) (*Turn, error) {
	object, err := s.plugin.Current()
	if err != nil && !shared {
		object, err = s.plugin.Await(ctx)
	}
	if err != nil {
		return nil, err
	}
	return &Turn{plugin: s.plugin, object: object, shared: shared}, nil
}

// Offer gives the sink a copy of more events, if any, and waits up to 100 ms for its progress.
func (t *Turn) Offer(events []record.View) (Progress, error) {
	first := !t.begun
	t.begun = true
	return t.call(opOffer, func(e *jvm.Encoder) {
		e.Bool(first)
		e.Bool(t.shared)
		e.Events(events...)
	})
}

// Finish ends the turn early. Open transactions get 2 s to commit.
func (t *Turn) Finish() (Progress, error) { return t.call(opFinish, nil) }

func (t *Turn) call(op byte, args func(*jvm.Encoder)) (p Progress, err error) {
	var thrown error
	// Not to be cancelled: events whose commit is not heard of are delivered twice.
	err = t.object.Call(context.Background(), op, args, func(d *jvm.Decoder) {
		p = Progress{Committed: d.Int(), WantsMore: d.Bool(), Patient: d.Bool()}
		thrown = t.object.Failure(d)
		p.Skipped = readSkipped(d)
	})
	if err != nil {
		return Progress{}, err
	}
	if p.Committed > 0 {
		t.plugin.Report(nil)
	}
	return p, thrown
}
