package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
)

// tables is a Catalog that remembers the version of each table that it has last seen. That may be
// outdated, which a commit finds out. It is safe for concurrent use.
type tables struct {
	catalog.Catalog
	// seen, once set, is told of each version.
	seen func(*catalog.Table)

	mu     sync.Mutex
	latest map[string]*catalog.Table // nil for one that did not exist
}

func newTables(c catalog.Catalog) *tables {
	return &tables{Catalog: c, latest: map[string]*catalog.Table{}}
}

func (ts *tables) note(t *catalog.Table, err error) (*catalog.Table, error) {
	if err != nil {
		return nil, err
	}
	if t.FormatVersion != 2 {
		return nil, fmt.Errorf("it has format-version %d, and the sink writes only 2; set that property on a table of version 1, or choose another table", t.FormatVersion)
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.latest[t.Name] = t
	if ts.seen != nil {
		ts.seen(t)
	}
	return t, nil
}

func (ts *tables) Load(ctx context.Context, name string) (*catalog.Table, error) {
	t, err := ts.Catalog.Load(ctx, name)
	if errors.Is(err, catalog.ErrNoTable) {
		ts.mu.Lock()
		ts.latest[name] = nil
		ts.mu.Unlock()
	}
	return ts.note(t, err)
}

func (ts *tables) Create(ctx context.Context, name string, schema *iceberg.Schema, spec iceberg.PartitionSpec, properties map[string]string) (*catalog.Table, error) {
	ts.forget(name)
	return ts.note(ts.Catalog.Create(ctx, name, schema, spec, properties))
}

func (ts *tables) Commit(ctx context.Context, base *catalog.Table, change catalog.Change) (*catalog.Table, error) {
	t, err := ts.Catalog.Commit(ctx, base, change)
	if err != nil {
		ts.forget(base.Name)
	}
	return ts.note(t, err)
}

func (ts *tables) forget(name string) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	delete(ts.latest, name)
}

// get loads a table only if no version is remembered.
func (ts *tables) get(ctx context.Context, name string) (*catalog.Table, error) {
	ts.mu.Lock()
	t, known := ts.latest[name]
	ts.mu.Unlock()
	switch {
	case !known:
		return ts.Load(ctx, name)
	case t == nil:
		return nil, catalog.ErrNoTable
	}
	return t, nil
}

// all returns the remembered versions.
func (ts *tables) all() []*catalog.Table {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(ts.latest)), func(t *catalog.Table) bool { return t == nil })
}

// find returns the name of a topic's table, and the table if it exists.
func (ts *tables) find(ctx context.Context, set *settings, topic string) (string, *catalog.Table, error) {
	name, second := set.tableNames(topic)
	t, err := ts.get(ctx, name)
	if err == nil && second != "" && t.Properties[ownerProperty] != "" && t.Properties[ownerProperty] != topic {
		name = second
		t, err = ts.get(ctx, name)
	}
	if errors.Is(err, catalog.ErrNoTable) {
		return name, nil, nil
	}
	return name, t, inTable(name, err)
}

// tableError is a failure with one table.
type tableError struct {
	table string
	err   error
}

func (e *tableError) Error() string { return "table " + e.table + ": " + e.err.Error() }

func (e *tableError) Unwrap() error { return e.err }

// inTable names the table in an error, which may be nil.
func inTable(name string, err error) error {
	if err == nil {
		return nil
	}
	return &tableError{name, err}
}

var _ private.Merger = (*sink)(nil)

// Merge implements private.Merger. Each table is merged in a commit of its own.
func (s *sink) Merge(ctx context.Context, column string, progress func(done, total int64)) (all private.Merged, _ error) {
	var lacking error // why a table has no such column
	found := false
	for _, name := range s.scheduler.tables() {
		jobs, err := s.mergesOf(ctx, name, column)
		if _, failed := errors.AsType[*tableError](err); failed {
			return all, err
		}
		lacking, found = cmp.Or(lacking, err), found || err == nil
		for _, job := range jobs {
			merged, err := s.committer.widen(ctx, name, job, progress)
			if err != nil {
				return all, inTable(name, err)
			}
			all.Files += merged.Files
			all.Values += merged.Values
			s.adviseOn(ctx, name)
		}
	}
	if found {
		return all, nil
	}
	return all, cmp.Or(lacking, errors.New("the sink has no table yet"))
}

// mergesOf fails with a *tableError, or else because the table has no such column.
func (s *sink) mergesOf(ctx context.Context, name, column string) ([]*table.Widening, error) {
	t, err := s.committer.tables.Load(ctx, name)
	if errors.Is(err, catalog.ErrNoTable) {
		return nil, fmt.Errorf("table %s: %w", name, err)
	}
	if err != nil {
		return nil, inTable(name, err)
	}
	maker, err := makerOf(t, s.set, t.LastColumnID)
	if err != nil {
		return nil, inTable(name, err)
	}
	defer maker.Close()
	return maker.Merges(column)
}

// adviseOn shows the second and the unfilled columns of a table. One that cannot be used says so when it gets a record.
func (s *sink) adviseOn(ctx context.Context, name string) {
	t, err := s.committer.tables.get(ctx, name)
	if err != nil || t.Properties[rows.MappingProperty] == "" {
		return
	}
	maker, err := makerOf(t, s.set, t.LastColumnID)
	if err != nil {
		return
	}
	defer maker.Close()
	s.board.Advise(name, widen.MergeAdvice(s.env.Agent, s.env.Name, maker.SecondColumns()))
}
