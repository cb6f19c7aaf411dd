package iceberg

import (
	"context"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
)

// rehearsal is the sink under private.Env.Rehearsal: it makes tables and rows, and commits no row.
// It leaves the channel's checkpoints to the stand-in.
type rehearsal struct {
	env    api.Env
	router *router
	batch  batch
}

func newRehearsal(set *settings, env api.Env, c catalog.Catalog, topics checkpoint.Topics) *rehearsal {
	r := &rehearsal{env: env}
	r.router = &router{
		set: set, tables: newTables(c), topics: topics, status: newStatus(&env.Counters.Tables, env.Log),
		state: api.State{}, keep: env.Keep, widen: r.widen, byTopic: map[string]*intake{}, byName: map[string]*intake{},
	}
	return r
}

// widen changes only the schema, since the table has no files.
func (r *rehearsal) widen(ctx context.Context, name string, job *table.Widening) error {
	w := &tableWriter{
		set: r.router.set, writer: "rehearsal", tables: r.router.tables, report: tableReport{r.router.status, name},
		lister: new(snapshot.Lister), confirm: func(context.Context) error { return nil },
	}
	_, err := w.widen(ctx, job, nil)
	return err
}

func (r *rehearsal) Deliver(ctx context.Context, b *api.Batch) error {
	defer r.batch.reset()
	if err := r.batch.make(ctx, r.router, b.Views); err != nil {
		return err
	}
	r.batch.setAside(r.env)
	return nil
}

func (r *rehearsal) Close() error {
	r.router.close()
	r.router.tables.Close()
	return nil
}
