package iceberg

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/maintain"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies"
)

// scheduler says which table has the next turn in the background: each after its commits, and all once in a period.
// It is safe for concurrent use.
type scheduler struct {
	wake chan struct{}

	mu    sync.Mutex
	known map[string]bool
	queue []string // without repeats
}

func newScheduler() *scheduler {
	return &scheduler{wake: make(chan struct{}, 1), known: map[string]bool{}}
}

// add gives a table a turn.
func (s *scheduler) add(table string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known[table] = true
	if !slices.Contains(s.queue, table) {
		s.queue = append(s.queue, table)
	}
	task.Notify(s.wake)
}

// tables returns all that have had a turn.
func (s *scheduler) tables() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.known))
}

func (s *scheduler) addAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = slices.Sorted(maps.Keys(s.known))
}

func (s *scheduler) next() (table string, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) == 0 {
		return "", false
	}
	table, s.queue = s.queue[0], s.queue[1:]
	return table, true
}

// catchUp gives one turn to each table that waits for one.
func (s *scheduler) catchUp(ctx context.Context, step func(table string) (more bool)) {
	s.mu.Lock()
	waiting := len(s.queue)
	s.mu.Unlock()
	for ; waiting > 0 && ctx.Err() == nil; waiting-- {
		s.takeTurn(step)
	}
}

// takeTurn reports false if no table waits. A table with more to do goes to the end of the queue.
func (s *scheduler) takeTurn(step func(table string) (more bool)) bool {
	table, ok := s.next()
	if ok && step(table) {
		s.add(table)
	}
	return ok
}

// run calls step for each turn until ctx ends.
func (s *scheduler) run(ctx context.Context, step func(table string) (more bool)) {
	ticker := time.NewTicker(period.IcebergMaintenance.Duration())
	defer ticker.Stop()
	for ctx.Err() == nil {
		if s.takeTurn(step) {
			continue
		}
		select {
		case <-ctx.Done():
		case <-s.wake:
		case <-ticker.C:
			period.IcebergMaintenance.Fired()
			s.addAll()
		}
	}
}

// warnAfter is how long maintenance fails before that is a warning: the next round may well succeed.
const warnAfter = time.Minute

// maintenance keeps one table small and quick to read.
type maintenance struct {
	maxSnapshots int

	uuid     string // of the table that the two are for
	rewriter *maintain.Rewriter
	cleaner  *maintain.Cleaner

	failingSince time.Time
	warning      string
}

// step rewrites at most one group of files, and removes what is due.
func (m *maintenance) step(ctx context.Context, w *tableWriter, t *catalog.Table, now time.Time) (more bool, _ error) {
	if m.uuid != t.UUID {
		log := w.report.log.With("table", t.Name)
		m.uuid = t.UUID
		m.rewriter = &maintain.Rewriter{Catalog: w.tables, Target: w.target(t), Lister: w.lister, Log: log}
		m.cleaner = &maintain.Cleaner{Catalog: w.tables, Namer: w.writer.namer(t), MaxSnapshots: m.maxSnapshots, Log: log}
	}
	rewritten, more, rewriteErr := m.rewriter.Step(ctx, t, now)
	if rewriteErr == nil { // a file that cannot be rewritten must not keep snapshots from expiring
		t = rewritten
	}
	_, err := m.cleaner.Step(ctx, t, now)
	return more, errors.Join(rewriteErr, err)
}

// report takes the outcome of a step.
func (m *maintenance) report(to tableReport, err error, now time.Time) {
	switch {
	case err == nil:
		to.retract(m.warning)
		m.failingSince, m.warning = time.Time{}, ""
	case m.failingSince.IsZero():
		m.failingSince = now
		to.log.Warn("table maintenance failed", "table", to.table, "err", err)
	case now.Sub(m.failingSince) >= warnAfter:
		m.warning = "maintenance fails: " + topologies.Redact(err.Error())
		to.Warn(m.warning)
	}
}
