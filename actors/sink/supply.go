package sink

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/topicreader"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/ask"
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
	// position is that after everything delivered, if commits go by position and not by lease.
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

// queueSupply is the supply of a channel that hands out leases. The sink's state is in
// the node's store.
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
