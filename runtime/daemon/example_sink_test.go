package daemon_test

import (
	"context"

	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/runtime/component"
)

func chanKind(to chan<- string) component.Kind {
	return component.SinkKind(component.Kind{
		Name: "chan",
		Properties: []component.Property{
			{Name: "prefix", Type: component.String, Meaning: "Text put before each event."},
		},
	}, func(s component.Settings, _ sinkapi.Env) (sinkapi.Sink, error) {
		return &chanSink{prefix: s.String("prefix"), to: to}, s.Err()
	})
}

// chanSink hands events to the rest of the program.
type chanSink struct {
	prefix string
	to     chan<- string
}

func (c *chanSink) Deliver(ctx context.Context, batch *sinkapi.Batch) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	// After an error the whole batch comes again, so the receiver may see an event twice.
	return batch.Each(func(s *component.Slab, i int) error {
		select {
		case c.to <- c.prefix + string(s.Body(i)):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

func (c *chanSink) Close() error { return nil }
