package tierstore

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

// Stage uploads the committed batches in [from, to) as the Staged copy of p, in objects of at most limit
// bytes. It pauses after a deadline, and returns how far it has got. Any replica can continue it.
func (t *Tier) Stage(ctx context.Context, p Partition, log Log, from, to record.Offset, limit int64, deadline time.Time) (record.Offset, error) {
	p.Staged = true
	f := files{tier: t, Partition: p, lineage: 1}
	found, err := f.newestManifest(ctx, t.Settings().Incarnations[0].ID)
	if err != nil {
		return from, err
	}
	m := *cmp.Or(found.Manifest, &Manifest{Start: from, End: from})
	w := &Writer{Reader: Reader{files: f, ctx: ctx}, log: log}
	for due := false; m.End < to && !due; due = time.Now().After(deadline) {
		next, err := log.Read(m.End, math.MaxInt64, 1, nil)
		if len(next) > 0 { // a trim may have fallen inside a batch
			to = max(to, record.Batch(next).LastOffset()+1)
		}
		if err == nil {
			m, _, err = w.extend(m, to, limit, nil)
		}
		if err != nil {
			return from, err
		}
	}
	m.Sequence++
	if err := f.putManifest(ctx, f.newID(0), manifestSuffix, &m); err != nil {
		return from, err
	}
	return m.End, w.delete(found.id, f.copies(found.id, manifestSuffix)...)
}
