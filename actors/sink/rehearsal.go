package sink

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/internal/pipeline/rehearsal"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// realSink is the production sink for which a group member's sink stands in: see package rehearsal.
// It keeps no state between runs. Outside sluice test it is nil.
type realSink struct {
	sink    api.Sink
	refused map[recordRef]bool // of the batch being delivered
}

type recordRef struct {
	slab  *record.Slab
	index int
}

// makeReal makes the realSink of o, if it has one.
func (o *outlet) makeReal(ctx context.Context) error {
	all, err := rehearsal.Read()
	described, found := all[o.d.Agent+"/"+o.Name]
	if !found || o.real != nil {
		return err
	}
	r := &realSink{refused: map[recordRef]bool{}}
	settings := topologies.SettingsOf(kinds.Sink, described.Properties["type"], described.Properties).WithCompat(o.d.Compat)
	env := api.Env{
		Log: o.d.Log.With("sink", o.Name), Agent: o.d.Agent, Name: o.Name, Compat: o.d.Compat,
		State: api.State{}, Counters: new(api.Counters), Internal: private.Env{Rehearsal: true, Schemas: o.d.Schemas},
		StagingDir: filepath.Join(described.Dir, o.Name),
		OnPanic:    o.panicked,
		Keep:       func(context.Context, api.State) error { return nil },
		DeadLetter: func(s *record.Slab, i int, code, reason string) {
			r.refused[recordRef{s, i}] = true
			o.deadLetter(s, i, code, reason)
		},
	}
	if settings.Kind().Has(kinds.NeedsTopic) {
		env.Internal.Checkpoints = checkpointsOf(ctx, o.taker)
	}
	if r.sink, err = o.d.Kinds.New(settings, env); err != nil {
		return fmt.Errorf("the real sink: %w", err)
	}
	o.real = r
	return nil
}

// deliver gives o.batch to the sink; in a test, what the real sink has taken of it.
func (o *outlet) deliver(ctx context.Context) error {
	if o.real == nil {
		return o.sink.Deliver(ctx, &o.batch)
	}
	taken, err := o.real.take(ctx, &o.batch)
	if err != nil || taken.Len() == 0 {
		return err
	}
	return o.sink.Deliver(ctx, taken)
}

// take delivers b, and returns it without the records that became dead letters.
func (r *realSink) take(ctx context.Context, b *api.Batch) (*api.Batch, error) {
	defer clear(r.refused)
	if err := r.sink.Deliver(ctx, b); err != nil {
		return nil, err
	}
	if durable, ok := r.sink.(api.Durable); ok {
		if p := durable.Pending(); p != nil {
			if _, err := p.Sync(); err != nil {
				return nil, err
			}
			p.Committed()
		}
	}
	if len(r.refused) == 0 {
		return b, nil
	}
	return without(b, r.refused), nil
}

// without returns the other records of b, each with the place that it has in b.
func without(b *api.Batch, refused map[recordRef]bool) *api.Batch {
	rest := &api.Batch{Channel: b.Channel, First: b.First, Origin: b.Origin}
	for n, v := range b.Views {
		place := b.Place(n)
		if b.Places != nil {
			place = b.Places[n]
		}
		for i := range v.Count {
			if refused[recordRef{v.Slab, v.First + i}] {
				continue
			}
			rest.Views = append(rest.Views, record.View{Slab: v.Slab, First: v.First + i, Count: 1})
			if place >= 0 {
				rest.Places = append(rest.Places, place+record.Offset(i))
			}
		}
	}
	return rest
}

// close works on nil.
func (r *realSink) close() {
	if r == nil {
		return
	}
	if sink, ok := r.sink.(api.Abandoner); ok {
		sink.Abandon()
		return
	}
	_ = r.sink.Close() // nothing reads what it wrote
}
