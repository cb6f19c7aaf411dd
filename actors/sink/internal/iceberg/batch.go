package iceberg

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// conflictTries bounds the attempts of one step while other writers come first.
	conflictTries = 5
	// maxWidenings bounds the rewrites for one batch. It then fails, and goes on when it comes again.
	maxWidenings = 100
	// keptBatchBytes is the largest buffer that is used again for the next batch.
	keptBatchBytes = 8 << 20
)

// batch is the rows of one delivery. They are made before any is added to a commit, so that a
// delivery counts wholly or not at all.
type batch struct {
	rows    []tableRow
	data    []byte // which the rows point into
	letters []letter
	touched []*intake

	redriven bool
	// forgottenMs is upsert.Removed.Forgotten of the tables that a redrive has needed it of.
	forgottenMs map[*intake]int64
}

// widenFor is the error of a record whose table needs wider columns.
type widenFor struct {
	*table.Widening
	in *intake
}

type tableRow struct {
	rows.Row
	in *intake
}

// letter is a record that has no row.
type letter struct {
	slab   *record.Slab
	index  int
	reason error
	in     *intake // nil if its topic has none yet
}

func (b *batch) reset() {
	clear(b.rows)
	clear(b.letters)
	if cap(b.data) > keptBatchBytes {
		b.data = nil
	}
	b.rows, b.data, b.letters, b.touched = b.rows[:0], b.data[:0], b.letters[:0], b.touched[:0]
}

// setAside makes dead letters of the records that have no row.
func (b *batch) setAside(env api.Env) {
	for _, l := range b.letters {
		env.DeadLetter(l.slab, l.index, "serialize", l.reason.Error())
	}
}

// warnOfMisfits shows the fields of the letters whose values no column can hold.
func (b *batch) warnOfMisfits(to *status, now time.Time) {
	var warned []*intake
	for _, l := range b.letters {
		if _, misfits := errors.AsType[*table.Misfit](l.reason); misfits && l.in != nil {
			l.in.misfits.Note(l.reason, now)
			if !slices.Contains(warned, l.in) {
				warned = append(warned, l.in)
			}
		}
	}
	for _, in := range warned {
		to.board.Warn(in.name, strings.Join(in.misfits.Warnings(now), "; "))
	}
}

// make makes the rows of views, and returns once their tables have the columns for them.
func (b *batch) make(ctx context.Context, r *router, views []record.View) error {
	for try, widenings := 1, 0; ; try++ {
		changed := false
		err := b.encode(ctx, r, views)
		err = cmp.Or(r.keys.store(ctx, r.keep), err)
		wider, widens := errors.AsType[widenFor](err)
		if widens && widenings < maxWidenings {
			err = nil // first the table gets the columns of the earlier rows, since one of them may be the one to widen
		}
		for _, in := range b.touched {
			if err == nil {
				var evolved bool
				evolved, err = in.evolve(ctx, r.tables)
				changed = changed || evolved
			}
		}
		if widens && err == nil {
			err = r.answer(ctx, wider.in, wider.Widening)
			widenings++
			if err == nil {
				try--
				continue
			}
		}
		// After a change the rows are made once more, so that they share a file with those that follow.
		if again := errors.Is(err, catalog.ErrConflict) && try < conflictTries || err == nil && changed && try == 1; !again {
			return err
		}
	}
}

func (b *batch) encode(ctx context.Context, r *router, views []record.View) error {
	b.reset()
	r.sampled, b.forgottenMs = map[string]bool{}, map[*intake]int64{}
	var in *intake
	var topic []byte
	for _, v := range views {
		for i := v.First; i < v.First+v.Count; i++ {
			var err error
			if next := recordfield.Topic(v.Slab, i); in == nil || string(next) != string(topic) {
				topic = next
				in, err = b.touch(ctx, r, topic, views, v.Slab, i)
			}
			if err == nil {
				err = b.add(ctx, r, in, views, v.Slab, i)
			}
			if reason, isUnfit := errors.AsType[unfit](err); isUnfit {
				b.letters = append(b.letters, letter{v.Slab, i, reason.error, in})
			} else if err != nil && !errors.Is(err, rows.ErrSkip) {
				return err
			}
		}
	}
	return nil
}

// touch returns the intake of a topic, ready for this batch; nil with an error.
func (b *batch) touch(ctx context.Context, r *router, topic []byte, views []record.View, s *record.Slab, i int) (_ *intake, err error) {
	in := r.byTopic[string(topic)]
	if in == nil {
		if in, err = r.open(ctx, string(topic), first{views, s, i}); err != nil {
			return nil, err
		}
	}
	if !slices.Contains(b.touched, in) {
		if err := r.follow(ctx, in); err != nil {
			return nil, err
		}
		b.touched = append(b.touched, in)
		r.checkFormat(in, s, i)
	}
	if err := r.useKeys(ctx, in, topic); err != nil {
		return nil, err
	}
	return in, nil
}

func (b *batch) add(ctx context.Context, r *router, in *intake, views []record.View, s *record.Slab, i int) error {
	row, err := in.maker.Row(b.data[len(b.data):], views, s, i)
	if job, widens := errors.AsType[*table.Widening](err); widens {
		return widenFor{job, in}
	}
	switch {
	case err != nil && b.redriven:
		return asUnfit(err)
	case err != nil:
		return cmp.Or(r.checkKey(in, err), asUnfit(err))
	case b.redriven:
		if err := b.checkRedriven(ctx, r, in, &row, s, i); err != nil {
			return err
		}
	}
	if row.Layout != nil {
		in.needs = row.Layout
	}
	row.Data, row.Partition, row.Key = b.keep(row.Data), b.keep(row.Partition), b.keep(row.Key)
	b.rows = append(b.rows, tableRow{row, in})
	return nil
}

// keep appends p to data, where it may lie already, and returns it there.
func (b *batch) keep(p []byte) []byte {
	b.data = append(b.data, p...)
	return b.data[len(b.data)-len(p):]
}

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
