package hbase

import (
	"context"

	"github.com/sluicehq/sluice/actors/sink/api"
)

// rehearsal is the sink under private.Env.Rehearsal: it makes and checks rows, and sends none.
type rehearsal struct{ k *sink }

func (r rehearsal) Deliver(ctx context.Context, batch *api.Batch) error {
	events, err := r.k.ids.identify(ctx, batch)
	if err != nil {
		return err
	}
	r.k.serialize(events)
	for i := range r.k.rows.puts {
		if err := r.k.config.Check(&r.k.rows.puts[i]); err != nil {
			r.k.deadLetter(r.k.rows.events[i], codeRejected, err)
		}
	}
	r.k.ids.delivered()
	return nil
}

func (rehearsal) Close() error { return nil }
