package sink

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/internal/topicreader"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/persistence/record"
)

// supply is where one run of a sink takes its records and commits them with its state.
type supply interface {
	// These are as channel.Taker's.
	Take(limit int) (*channel.Lease, error)
	TakeFull(limit int) (*channel.Lease, error)
	TakeExtended(limit int) (*channel.Lease, error)
	Linger(ctx context.Context, records int, wait time.Duration)
	Await(ctx context.Context) error
	Rollback(l *channel.Lease)
	Alive() context.Context
	Abandon()
	Close()

	// state returns what the sink has committed. It precedes the first Take.
	state(ctx context.Context) (api.State, error)
	keep(ctx context.Context, state api.State) error
	// delivered adds l, which the sink has written, to what is pending.
	delivered(l *channel.Lease, pending *uncommitted)
	// position is that after everything delivered, if commits go by position and not by batch.
	position() topicreader.Position
	commit(asker *ask.Asker, p uncommitted, state api.State) error
}

func (d *drain) supplyOf(m *Member) supply {
	taker := m.Channel.Taker(m.Name)
	if reader := m.Channel.Topic(); reader != nil {
		return &letterSupply{topicSupply: &topicSupply{reader: reader, taker: taker, end: d.end}}
	}
	return &queueSupply{Taker: taker, spec: d.Spec, member: m}
}

// queueSupply is the supply of a channel that hands out batches and commits them by id. The sink's
// state is in the node's store.
type queueSupply struct {
	*channel.Taker
	spec   *Spec
	member *Member
}

func (q *queueSupply) state(context.Context) (api.State, error) {
	return q.spec.state(q.member.StateName())
}

func (q *queueSupply) keep(ctx context.Context, state api.State) error {
	return q.member.Channel.Keep(ctx, q.spec.keys(q.member.StateName(), state))
}

func (q *queueSupply) delivered(l *channel.Lease, pending *uncommitted) {
	if !q.member.Channel.Placed() {
		q.Delivered(l)
	}
	pending.add(l)
	pending.leases = append(pending.leases, l.ID)
}

func (q *queueSupply) position() topicreader.Position { return nil }

func (q *queueSupply) commit(asker *ask.Asker, p uncommitted, state api.State) error {
	ctx, cancel := context.WithTimeout(q.Alive(), commitMax)
	defer cancel()
	return q.member.Channel.Commit(ctx, asker, p.message(q.spec.keys(q.member.StateName(), state)))
}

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
