package sink

import (
	"context"
	"log/slog"
	"time"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// The steps of the host's Processor that name no sink.
const (
	stepNone    = -1 // the next one must be asked for
	stepBackoff = -2 // process() has returned BACKOFF, or thrown
)

// How a step ends, for the host's Processor.
const (
	outcomeEmpty = iota
	outcomeDelivered
	outcomeFailed
)

// javaBackoff is how long a processor that returned BACKOFF is left alone, unless events arrive.
const javaBackoff = time.Second

// javaProcessor lets a Flume SinkProcessor in a JVM choose the sinks. The sinks themselves run
// as in any group, and keep their guarantees.
type javaProcessor struct {
	config   jvm.Config
	settings topologies.Settings
	sinks    int

	ctx      context.Context
	plugin   *jvm.Plugin
	step     int // a sink, or stepNone
	outcome  int // of the step before
	failures int // in a row
	until    time.Time
}

// newJavaProcessor returns nil if the group needs no Java. It starts nothing.
func newJavaProcessor(s topologies.Settings, sinks int) (*javaProcessor, error) {
	kind, own := s.Kind(), s
	if kind == nil {
		return nil, nil
	}
	if selector, ok := topologies.ClassPart(s, "selector"); ok { // Flume's own load_balance calls it
		class, _ := javaclass.Of(selector.Kind())
		class.Name = kind.Class
		s, own = s.Sub("", javaclass.Kind(kind.Set(), kinds.Processor, class)), selector
	}
	if _, ok := javaclass.Of(s.Kind()); !ok {
		return nil, nil
	}
	config, err := jvm.ConfigFor(own, nil)
	return &javaProcessor{config: config, settings: s, sinks: sinks, step: stepNone}, err
}

// start starts the JVM. See jvm.Supervise for ctx.
func (j *javaProcessor) start(ctx context.Context, members []*Member, log *slog.Logger) (err error) {
	j.ctx, j.config.Log = ctx, log
	j.plugin, err = jvm.Supervise(ctx, jvm.Spec{Config: j.config, Adapter: "Processor", Polled: true, Args: func(e *jvm.Encoder) {
		e.Component(j.settings)
		e.Int(len(members))
		for _, m := range members {
			e.Text(m.Name)
			e.Text(m.Channel.Name())
		}
	}})
	return err
}

func (j *javaProcessor) next(now time.Time) (int, bool, time.Time) {
	if now.Before(j.until) {
		return 0, false, j.until
	}
	if j.step == stepNone {
		j.until = now.Add(j.advance())
	}
	return max(0, j.step), j.step != stepNone, j.until
}

// advance reports the outcome and gets the next step. Without a sink it returns how long to wait.
func (j *javaProcessor) advance() time.Duration {
	object, err := j.plugin.Current()
	step, thrown := stepNone, error(nil)
	if err == nil {
		err = object.Call(j.ctx, 0, func(e *jvm.Encoder) { e.Int(j.outcome) }, func(d *jvm.Decoder) {
			step, thrown = d.Int(), object.Failure(d)
		})
	}
	j.outcome = outcomeEmpty
	switch {
	case err != nil: // the plugin reports it, and restarts its JVM
		return firstPause
	case thrown != nil:
		j.config.Log.Warn("sink processor failed", "err", thrown, "retry", runnerPause)
		j.plugin.Report(thrown)
		return runnerPause
	case step == stepBackoff:
		return javaBackoff
	case step == stepNone:
		return time.Millisecond // the delivery loop commits meanwhile
	}
	j.step = step
	return 0
}

func (j *javaProcessor) failed(sink int, now time.Time) {
	if sink != j.step {
		return
	}
	j.step, j.outcome = stepNone, outcomeFailed
	if j.failures++; j.failures > j.sinks { // a processor that retries without a pause
		j.until = now.Add(firstPause)
	}
}

func (j *javaProcessor) succeeded(int, time.Time) {
	j.step, j.outcome, j.failures = stepNone, outcomeDelivered, 0
	j.plugin.Report(nil)
}

// pass skips the backoff after an empty channel while the channel of another sink may have events.
func (j *javaProcessor) pass(dry func(int) bool, now time.Time) (bool, time.Time) {
	j.step = stepNone
	wait := j.advance()
	for sink := 0; sink < j.sinks && wait == javaBackoff; sink++ {
		if !dry(sink) {
			wait = j.advance()
			break
		}
	}
	if wait == runnerPause {
		j.until = now.Add(wait)
	}
	return j.step != stepNone && !dry(j.step), now.Add(javaBackoff)
}

func (j *javaProcessor) pause(_ int, now time.Time) time.Duration { return max(0, j.until.Sub(now)) }

func (j *javaProcessor) unused() []int { return nil }
