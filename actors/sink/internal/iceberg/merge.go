package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
)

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
