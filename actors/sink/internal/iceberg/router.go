package iceberg

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
)

// router finds the table of each topic, and creates it for the topic's first row. Only Deliver uses it.
type router struct {
	set    *settings
	tables *tables
	topics checkpoint.Topics
	log    *slog.Logger

	byTopic map[string]*intake
	byName  map[string]*intake
}

// unfit is the fault of one record, which becomes a dead letter.
type unfit struct{ error }

// asUnfit blames the record for an error of package rows, unless it is to be skipped or the registry is down.
func asUnfit(err error) error {
	if err == nil || errors.Is(err, rows.ErrSkip) || schema.Retryable(err) {
		return err
	}
	return unfit{err}
}

// open returns the intake of a topic that has none yet. Record i of s is its first.
func (r *router) open(ctx context.Context, topic string, batch []record.View, s *record.Slab, i int) (*intake, error) {
	name, t, err := r.tables.find(ctx, r.set, topic)
	if err != nil {
		return nil, err
	}
	in := r.byName[name]
	if in == nil {
		in = &intake{name: name}
		if _, second := r.set.tableNames(topic); second != "" {
			in.topic = topic
		}
		if in.format, err = r.formatOf(ctx, name, t, topic, s, i); err != nil {
			return nil, err
		}
		in.maker = rows.NewMaker(r.set.rows, rows.Format{Input: in.format.Input, Debezium: in.format.Debezium, HasKey: in.format.Upsert}, in.format.Upsert)
		if err := r.begin(ctx, in, t, batch, s, i); err != nil {
			in.maker.Close()
			return nil, err
		}
	}
	r.byTopic[topic], r.byName[name] = in, in
	return in, nil
}

func (r *router) formatOf(ctx context.Context, name string, t *catalog.Table, topic string, s *record.Slab, i int) (format, error) {
	if f, found, err := storedFormat(t, r.set); found || err != nil {
		return f, inTable(name, err)
	}
	first, err := rows.Detect(r.set.rows, s, i)
	if err != nil {
		return format{}, asUnfit(err)
	}
	f, err := chooseFormat(r.set.mode, first, func() (bool, error) { return r.topics.Compacted(ctx, topic) })
	if err != nil {
		return f, inTable(name, fmt.Errorf("find out whether topic %s is compacted, which setting mode to append or upsert would spare: %w", topic, err))
	}
	if first.Debezium && !first.HasKey && r.set.mode == modeAuto {
		r.log.Warn("the change events have no key, so the table gets a row for each change, with its operation in _op; for current rows, give the source table a primary key", "table", name)
	}
	if f.Upsert && t != nil {
		err = checkUpsertable(t)
	}
	return f, inTable(name, err)
}

// begin creates the table unless t is set. If somebody else is first, that is a conflict.
func (r *router) begin(ctx context.Context, in *intake, t *catalog.Table, batch []record.View, s *record.Slab, i int) error {
	if t != nil {
		return nil
	}
	columns, spec, err := in.maker.Initial(batch, s, i)
	if err != nil {
		return asUnfit(err)
	}
	properties := map[string]string{
		formatProperty:                    in.format.String(),
		columnsProperty:                   in.maker.InitialMapping(),
		"write.parquet.compression-codec": "zstd",
	}
	if in.topic != "" {
		properties[topicProperty] = in.topic
	}
	if r.set.maintenance {
		properties["write.metadata.delete-after-commit.enabled"], properties["write.metadata.previous-versions-max"] = "true", "20"
	}
	if t, err = r.tables.Create(ctx, in.name, columns, spec, properties); err != nil {
		return inTable(in.name, fmt.Errorf("create it: %w", err))
	}
	r.log.Info("created an Iceberg table", "table", in.name, "location", t.Location, "input", in.format.Input, "upsert", in.format.Upsert)
	return nil
}

// follow brings an intake to the latest known version of its table. One that was dropped or
// replaced is closed, so that the next attempt opens the new one.
func (r *router) follow(ctx context.Context, in *intake) error {
	t, err := r.tables.get(ctx, in.name)
	if errors.Is(err, catalog.ErrNoTable) || err == nil && in.table != nil && in.table.UUID != t.UUID {
		r.drop(in)
		err = fmt.Errorf("it was dropped: %w", catalog.ErrConflict)
	}
	if err == nil {
		err = in.follow(t)
	}
	return inTable(in.name, err)
}

func (r *router) drop(in *intake) {
	for topic, other := range r.byTopic {
		if other == in {
			delete(r.byTopic, topic)
		}
	}
	delete(r.byName, in.name)
	in.maker.Close()
}

func (r *router) close() {
	for _, in := range r.byName {
		in.maker.Close()
	}
}
