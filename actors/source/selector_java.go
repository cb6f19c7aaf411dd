package source

import (
	"context"
	"log/slog"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/persistence/record"
)

// javaSelector is a Flume ChannelSelector in a JVM. A JVM can fail, so ask does the work,
// and choose only hands over its answer.
type javaSelector struct {
	spec     jvm.Spec
	channels int
	ctx      context.Context
	plugin   *jvm.Plugin
	answer   routes
}

func newJavaSelector(s selectorSettings) (selector, error) {
	config, err := jvm.ConfigFor(s.Settings, nil)
	return &javaSelector{channels: len(s.channels), spec: jvm.Spec{Config: config, Adapter: "Selector", Args: func(e *jvm.Encoder) {
		e.Component(s.Settings)
		e.Int(len(s.channels))
		for _, name := range s.channels {
			e.Text(name)
		}
	}}}, err
}

// startSelector starts the JVM of a selector that needs one.
func startSelector(ctx context.Context, s selector, log *slog.Logger) (stop func(), err error) {
	j, ok := s.(*javaSelector)
	if !ok {
		return func() {}, nil
	}
	// Like the interceptors, it finishes the batch in flight when the source stops.
	j.ctx, j.spec.Log = context.WithoutCancel(ctx), log
	if j.plugin, err = jvm.Supervise(ctx, j.spec); err != nil {
		return nil, err
	}
	return j.plugin.Close, nil
}

// ask has the selector choose for batch, whose records it may change.
func (j *javaSelector) ask(batch *record.Slab) error {
	to := &j.answer
	to.reset(j.channels)
	return j.plugin.Call(j.ctx, 0, func(e *jvm.Encoder) { e.Events(batch.View()) }, func(d *jvm.Decoder) {
		for i := range batch.Len() {
			if readChosen(d, to.required, i)+readChosen(d, to.optional, i) == 0 {
				to.dropped++
			}
		}
		d.ReplaceEvents(batch)
		to.wholeWhere(batch.Len())
	})
}

// readChosen adds record i to the parts that a list names, once each, and returns the list's length.
func readChosen(d *jvm.Decoder, parts []part, i int) int {
	n := d.Int()
	for range n {
		p := &parts[d.Int()]
		if len(p.which) == 0 || p.which[len(p.which)-1] != i {
			p.which = append(p.which, i)
		}
	}
	return n
}

func (j *javaSelector) choose(_ *record.Slab, to *routes) { *to, j.answer = j.answer, *to }
