package sql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"

	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

// PlanRewind gives a new start to the stream that the next run will choose. The status file then
// is an outdated copy of it, and needs no change.
func (s *source) PlanRewind(ctx context.Context, r rewind.Request) (plan rewind.Plan, err error) {
	to, err := s.rewindTarget(r)
	if err != nil {
		return plan, err
	}
	if s.statusDeleted() {
		return plan, fmt.Errorf("%s was deleted, so the next start begins at start.from already; for another position, put that file back first", s.statusPath)
	}
	if s.cursor, _, err = s.resume(); err != nil {
		return plan, err
	}
	slowest := s.cursor.position()
	if at := s.env.Checkpoints[s.cursor.stream]; len(at) > 1 {
		if s.cursor, err = cursorAt(at[len(at)-1]); err != nil {
			return plan, err
		}
	}
	now := s.cursor.position()
	move := rewind.Move{Name: cmp.Or(s.query.table, "custom.query"), From: s.shownPosition(), Unit: "rows"}
	s.readOnly = true
	defer s.disconnect()
	if move.Amount, err = s.rowsBetween(ctx, to, now); err != nil {
		return plan, fmt.Errorf("count the rows in %s: %w", s.database, err)
	}
	if move.Amount > 0 {
		if lag := int64(now.Rows - slowest.Rows); lag > move.Amount {
			to = slowest
			move.Amount = lag
		}
		if to.Value != nil { // a table's status file still counts rows
			to.Rows = uint64(max(int64(now.Rows)-move.Amount, 0))
		}
		s.cursor = cursor{stream: s.cursor.stream, cursorData: cursorData{Start: to}}
		plan.Checkpoints = []rewind.Checkpoint{{Stream: s.cursor.stream, Data: s.cursor.checkpoint().Data}}
	}
	move.To = s.shownPosition()
	plan.Moves = []rewind.Move{move}
	return plan, nil
}

func (s *source) rewindTarget(r rewind.Request) (position, error) {
	switch {
	case s.query.mode == whole:
		return position{}, errors.New("custom.query has no $@$, so every poll reads all rows already")
	case !r.Time.IsZero():
		return position{}, errors.New("rows have no time; give --to a value of the incremental column without the @, or a number of rows if there is no such column")
	case r.Value == "":
		return s.start, nil
	case s.query.mode == byColumn:
		return position{Value: &r.Value}, nil
	}
	rows, err := r.Offset()
	return position{Rows: uint64(rows)}, err
}

// rowsBetween is 0 unless from is before to. Only the server can compare the values of a column.
func (s *source) rowsBetween(ctx context.Context, from, to position) (int64, error) {
	if s.query.mode != byColumn {
		return max(int64(to.Rows)-int64(from.Rows), 0), nil
	}
	if err := s.connect(ctx); err != nil {
		return 0, err
	}
	// In this order, rows that are inserted meanwhile cannot make a later position seem earlier.
	all, err := s.rowsAfter(ctx, from)
	if err != nil {
		return 0, err
	}
	unread, err := s.rowsAfter(ctx, to)
	return max(all-unread, 0), err
}

func (s *source) rowsAfter(ctx context.Context, p position) (n int64, err error) {
	st, err := s.query.at(p, nextRows, -1, math.MaxInt32)
	if err != nil {
		return 0, err
	}
	st.text = "SELECT COUNT(*) FROM (" + st.text + "\n) sluice_rows"
	st.readOnly = true
	st.timeout = s.timeout
	err = s.session.query(ctx, st, func(rows *sql.Rows) error {
		if !rows.Next() {
			return rows.Err()
		}
		return rows.Scan(&n)
	})
	return n, err
}
