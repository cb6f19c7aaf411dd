package sink

import (
	"context"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/persistence/record"
)

// checkpoints is the checkpoint.Channel of one run.
type checkpoints struct {
	*topicSupply
	run context.Context
}

func checkpointsOf(run context.Context, s supply) checkpoint.Channel {
	if t, ok := s.(*letterSupply); ok {
		return checkpoints{t.topicSupply, run}
	}
	return nil
}

// attachTries bounds the race with a cluster that still writes to the lake.
const attachTries = 3

func (c checkpoints) Attach(lake checkpoint.Lake) (map[string][]byte, error) {
	for range attachTries {
		outdated, err := c.session.Attach(c.run, lake)
		if err != nil {
			return nil, err
		}
		if !outdated {
			return c.session.State(), nil
		}
		c.unwatch()
		c.session.Close()
		c.session = nil
		if _, err := c.state(c.run); err != nil {
			return nil, err
		}
	}
	return nil, checkpoint.ErrConflict
}

func (c checkpoints) Check() error { return c.session.Check() }

func (c checkpoints) Flush(ctx context.Context) error { return c.session.Flush(ctx) }

func (c checkpoints) Recent(ctx context.Context, each func(*record.Slab, int)) (bool, error) {
	return c.session.Recent(ctx, each)
}

func (c checkpoints) Topics() []string { return c.session.Topics() }

func (c checkpoints) Compacted(ctx context.Context, topic string) (bool, error) {
	return c.session.Compacted(ctx, topic)
}

func (c checkpoints) Sample(ctx context.Context, topic string, places int, each func(*record.Slab, int)) error {
	return c.session.Sample(ctx, topic, places, each)
}

func (c checkpoints) Run() context.Context { return c.run }
