package iceberg

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/maintain"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
)

// router finds the table of each topic, and creates it for the topic's first row. Only Deliver uses it.
type router struct {
	set    *settings
	tables *tables
	topics checkpoint.Topics
	status *status
	state  api.State // as of the start, with what keep has added
	keep   func(context.Context, api.State) error
	writer writer
	keys   primaryKeys
	// widen rewrites a table; see tableWriter.widen.
	widen func(ctx context.Context, table string, job *table.Widening) error

	byTopic map[string]*intake
	byName  map[string]*intake
	sampled map[string]bool // the topics in which this batch has looked for a first record
}

// unfit is the fault of one record, which becomes a dead letter.
type unfit struct{ error }

func (u unfit) Unwrap() error { return u.error }

// asUnfit attributes an error of package rows to the record, unless it is to be skipped, its table must
// widen or the registry is down.
func asUnfit(err error) error {
	_, widens := errors.AsType[*table.Widening](err)
	if err == nil || widens || errors.Is(err, rows.ErrSkip) || schema.Retryable(err) {
		return err
	}
	return unfit{err}
}

// first is the record that decides on a topic's format and its first columns.
type first struct {
	batch []record.View
	slab  *record.Slab
	index int
}

// open returns the intake of a topic that has none yet.
func (r *router) open(ctx context.Context, topic string, from first) (*intake, error) {
	name, t, err := r.tables.find(ctx, r.set, topic)
	if err != nil {
		return nil, err
	}
	in := r.byName[name]
	if in == nil {
		if in, err = r.newIntake(ctx, name, t, topic, from); errors.Is(err, rows.ErrSkip) {
			in, err = r.newIntakeBySample(ctx, name, t, topic)
		}
		if err != nil {
			return nil, err
		}
		r.byName[name] = in
	}
	if err := r.checkShared(ctx, in, topic); err != nil {
		return nil, inTable(name, err)
	}
	if err := r.remember(ctx, topic, name); err != nil {
		return nil, err
	}
	r.byTopic[topic] = in
	return in, nil
}

// tableOfPrefix and a topic are a key in the sink's state, with the place and the UUID of the topic's table.
const tableOfPrefix = "table-of/"

// hasTablesAt reports whether a sink with this state has had tables in a place.
func hasTablesAt(state api.State, place string) bool {
	for key, value := range state {
		if strings.HasPrefix(key, tableOfPrefix) && strings.HasPrefix(string(value), place+" ") {
			return true
		}
	}
	return false
}

// remember warns if a topic has had another table, whose records this one lacks.
func (r *router) remember(ctx context.Context, topic, name string) error {
	t, err := r.tables.get(ctx, name)
	if err != nil {
		return inTable(name, err)
	}
	key, value := tableOfPrefix+topic, r.set.place()+" "+t.UUID
	switch before := string(r.state[key]); {
	case before == value:
		return nil
	case before != "" && !strings.HasSuffix(before, t.UUID):
		tableReport{r.status, name}.Warn(fmt.Sprintf("earlier records of topic %s went to another table, so this one lacks them; to have all, %s", topic, rereadAdvice))
	}
	if err := r.keep(ctx, api.State{key: []byte(value)}); err != nil {
		return err
	}
	r.state[key] = []byte(value)
	return nil
}

func (r *router) newIntake(ctx context.Context, name string, t *catalog.Table, topic string, from first) (_ *intake, err error) {
	in := &intake{name: name}
	if _, second := r.set.tableNames(topic); second != "" {
		in.topic = topic
	}
	if in.format, err = r.formatOf(ctx, name, t, topic, from); err != nil {
		return nil, err
	}
	in.maker = in.format.newMaker(r.set)
	if t == nil {
		err = r.create(ctx, in, from)
	}
	if err != nil {
		in.maker.Close()
		return nil, err
	}
	return in, nil
}

// newIntakeBySample is for a topic that begins with a tombstone or a truncation. Those show no format,
// but may remove rows that another partition has yet to deliver.
func (r *router) newIntakeBySample(ctx context.Context, name string, t *catalog.Table, topic string) (in *intake, err error) {
	if r.sampled[topic] {
		return nil, rows.ErrSkip
	}
	r.sampled[topic], err = true, rows.ErrSkip
	readErr := r.topics.Sample(ctx, topic, 1, func(s *record.Slab, i int) {
		if !errors.Is(err, rows.ErrSkip) {
			return
		}
		in, err = r.newIntake(ctx, name, t, topic, first{[]record.View{{Slab: s, First: i, Count: 1}}, s, i})
		if _, isUnfit := errors.AsType[unfit](err); isUnfit {
			err = rows.ErrSkip
		}
	})
	if in == nil && readErr != nil {
		return nil, readErr
	}
	return in, err
}

// checkFormat warns if a record shows that the topic's first has led to the wrong format. It is for one record in a batch.
func (r *router) checkFormat(in *intake, s *record.Slab, i int) {
	if in.format.Debezium || r.set.rows.Unwrap != auto {
		return
	}
	if detected, err := rows.Detect(r.set.rows, s, i); err == nil && detected.Debezium {
		tableReport{r.status, in.name}.Warn("Debezium's events are kept whole, since the topic's first record was none; set unwrap to none to keep it so, or else to debezium, and " + rereadAdvice)
	}
}

// checkShared keeps a topic of events out of a table that a compacted topic has made one of upserts.
func (r *router) checkShared(ctx context.Context, in *intake, topic string) error {
	if in.topic != "" || r.set.mode != auto || !in.format.Upsert || in.format.Debezium {
		return nil
	}
	compacted, err := r.compacted(ctx, topic)
	if err == nil && !compacted {
		err = fmt.Errorf("it has upserts, and topic %s is not compacted; set mode to upsert, or give each topic its table with %s", topic, topicEscape)
	}
	return err
}

func (r *router) compacted(ctx context.Context, topic string) (bool, error) {
	compacted, err := r.topics.Compacted(ctx, topic)
	if err != nil {
		return false, fmt.Errorf("find out whether topic %s is compacted: %w; allow DescribeConfigs on it, or set mode to append or upsert", topic, err)
	}
	return compacted, nil
}

func (r *router) formatOf(ctx context.Context, name string, t *catalog.Table, topic string, from first) (format, error) {
	if f, found, err := storedFormat(t, r.set); found || err != nil {
		return f, inTable(name, err)
	}
	detected, err := rows.Detect(r.set.rows, from.slab, from.index)
	if err != nil {
		return format{}, asUnfit(err)
	}
	if detected.Debezium && !detected.HasKey && r.set.mode == auto {
		r.status.log.Warn("the change events have no key, so the table gets a row for each change, with its operation in _op; for current rows, give the source table a primary key", "table", name)
	}
	f, err := chooseFormat(r.set.mode, detected, func() (bool, error) { return r.compacted(ctx, topic) })
	if err == nil && f.Upsert && t != nil {
		err = checkUpsertable(t)
	}
	return f, inTable(name, err)
}

// create makes the table. If somebody else is first, that is a conflict.
func (r *router) create(ctx context.Context, in *intake, from first) error {
	columns, spec, err := in.maker.Initial(from.batch, from.slab, from.index)
	if err != nil {
		return asUnfit(err)
	}
	properties := map[string]string{
		formatProperty:                    in.format.String(),
		rows.MappingProperty:              in.maker.InitialMapping(),
		"write.parquet.compression-codec": "zstd",
	}
	if in.topic != "" {
		properties[ownerProperty] = in.topic
	}
	if r.set.maintenance {
		properties["write.metadata.delete-after-commit.enabled"], properties["write.metadata.previous-versions-max"] = "true", "20"
	}
	t, err := r.tables.Create(ctx, in.name, columns, spec, properties)
	if err != nil {
		return inTable(in.name, fmt.Errorf("create it: %w", err))
	}
	r.status.log.Info("created an Iceberg table", "table", in.name, "location", t.Location, "input", in.format.Input, "upsert", in.format.Upsert)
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

// answer rewrites the table of in for a record, or else makes such records dead letters.
func (r *router) answer(ctx context.Context, in *intake, job *table.Widening) error {
	err := r.widen(ctx, in.name, job)
	if why, refused := errors.AsType[maintain.Refusal](err); refused {
		r.status.log.Warn("a table cannot be rewritten, so records that need wider columns are dead letters", "table", in.name, "columns", job.Describe(nil), "err", why)
		in.maker.Refuse(job, why)
		return nil
	}
	return inTable(in.name, err)
}

// forgetRefusals lets a redrive try again, since the operator may have removed their cause.
func (r *router) forgetRefusals() {
	for _, in := range r.byName {
		in.maker.ForgetRefusals()
	}
}

func (r *router) drop(in *intake) {
	maps.DeleteFunc(r.byTopic, func(_ string, other *intake) bool { return other == in })
	delete(r.byName, in.name)
	in.maker.Close()
}

func (r *router) close() {
	for _, in := range r.byName {
		in.maker.Close()
	}
}
