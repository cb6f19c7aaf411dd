package iceberg

import (
	"context"
	"errors"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/maintain"
	"github.com/sluicehq/sluice/topologies"
)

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
