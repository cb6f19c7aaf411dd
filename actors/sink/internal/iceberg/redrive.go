package iceberg

import (
	"context"
	"errors"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/persistence/record"
)

// forceHeader is the operator's word that the row of a dead letter still exists.
const forceHeader = "sluice.force"

var errTooLate = errors.New("it is older than the deletions that the table remembers, so it could bring a deleted row back; " +
	"if its row still exists at the source, run sluice dlq edit with --header " + forceHeader + "=true and redrive it, and otherwise purge it")

// checkRedriven keeps a dead letter whose row may have been deleted since, for all that its table knows.
func (b *batch) checkRedriven(ctx context.Context, r *router, in *intake, row *rows.Row, s *record.Slab, i int) error {
	forced, _ := s.Header(i, forceHeader)
	if !in.format.Upsert || row.Op != rows.Put || row.Order.TimestampMs <= 0 || string(forced) == "true" {
		return nil
	}
	forgottenMs, known := b.forgottenMs[in]
	if !known {
		removed, err := r.writer.removed(in.table)
		if err == nil {
			forgottenMs, err = removed.Forgotten(ctx, in.table)
		}
		if err != nil {
			return inTable(in.name, err)
		}
		b.forgottenMs[in] = forgottenMs
	}
	if row.Order.TimestampMs <= forgottenMs {
		return unfit{errTooLate}
	}
	return nil
}
