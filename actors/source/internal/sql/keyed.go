package sql

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"strconv"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/record"
)

// pollByColumn is poll for an incremental column: it emits the rows that have come late at
// the position, and then those between it and the horizon.
func (s *source) pollByColumn(ctx context.Context, out api.Out) (more bool, err error) {
	if err := s.warnOfNulls(ctx); err != nil {
		return false, err
	}
	h := &s.horizon
	if h.bound == nil {
		if err := s.checkOrder(ctx); err != nil {
			return false, err
		}
		if err := s.replaceCount(ctx, out); err != nil {
			return false, err
		}
		if err := s.raiseHorizon(ctx); err != nil {
			return false, err
		}
	}
	var dirtyTies, dirty page
	checked := h.bound != nil && s.awaitCommits && !s.server.postgres
	if checked {
		if dirtyTies, dirty, err = s.readAround(ctx, true); err != nil {
			return false, err
		}
	}
	ties, p, err := s.readAround(ctx, false)
	if err != nil {
		return false, err
	}
	s.Report("database", nil)
	if err := s.emitLate(ctx, out, &ties); err != nil || h.bound == nil {
		return false, err
	}
	full, dirtyFull := p.full(s.limit), dirty.full(s.limit)
	if full {
		p.dropLastKey()
	}
	if err := s.resize(&p); err != nil || full && len(p.rows) == 0 {
		return true, err
	}
	n, reached := h.within(&p, full)
	committed := n
	switch {
	case len(dirtyTies.rows) > len(ties.rows):
		committed = 0
	case checked:
		committed = min(n, committedPrefix(&p, &dirty, dirtyFull))
	}
	if committed == 0 && n > 0 {
		h.held("an uncommitted row after " + s.shownPosition())
		return false, nil
	}
	if h.held(""); reached && committed == n {
		h.bound = nil
	}
	p.rows = p.rows[:committed]
	return h.bound != nil, s.emit(ctx, out, &p)
}

// warnOfNulls says once per run that a table has rows which no position reaches.
func (s *source) warnOfNulls(ctx context.Context) error {
	if s.nullsChecked || s.query.custom != nil || s.query.followsPrimaryKey() {
		return nil
	}
	text := fmt.Sprintf("SELECT 1 FROM %s WHERE %s IS NULL LIMIT 1", s.query.table, s.query.column)
	return s.session.query(ctx, statement{text: text, readOnly: s.readOnly, timeout: s.timeout}, func(rows *sql.Rows) error {
		if s.nullsChecked = true; rows.Next() {
			s.env.Log.Warn("rows whose incremental column is NULL are not read until it has a value", "column", s.query.column)
		}
		return nil
	})
}

// raiseHorizon sets the bound to the highest key, if there are new rows.
func (s *source) raiseHorizon(ctx context.Context) error {
	top, err := s.readPage(ctx, topRow, s.limit, false)
	if err == nil && top.truncated {
		top.rows = []row{{key: top.overflowKey}} // its size is an error only when its turn comes
	}
	if err != nil || len(top.rows) == 0 {
		return err
	}
	s.Report("database", nil)
	if s.commitDelay > 0 && !backoff.Sleep(ctx, s.commitDelay) {
		return ctx.Err()
	}
	key := top.rows[0].key
	if s.awaitCommits && s.server.postgres {
		if err := s.horizon.awaitPostgres(ctx, s.session, key, s.timeout); err != nil {
			return err
		}
	}
	s.horizon.bound, s.horizon.boundType = &key, top.keyType
	return nil
}

// readAround reads the rows at the position and, if there is a bound, those after it.
func (s *source) readAround(ctx context.Context, dirty bool) (ties, next page, err error) {
	if s.cursor.Last != nil {
		if ties, err = s.readTies(ctx, dirty); err == nil && ties.truncated {
			return ties, next, s.tooLarge()
		}
	}
	if err == nil && s.horizon.bound != nil {
		next, err = s.readPage(ctx, nextRows, s.limit, dirty)
	}
	if dirty {
		ties.text, next.text = nil, nil // only keys are compared
	}
	return ties, next, err
}

// readTies reads the rows at the position. A query that cannot be rewritten to select them runs
// as it is: if its condition includes them, as BETWEEN does, they come first.
func (s *source) readTies(ctx context.Context, dirty bool) (page, error) {
	if s.query.findsTies() {
		return s.readPage(ctx, tiedRows, math.MaxInt32, dirty)
	}
	for limit := len(s.cursor.Seen)/hashBytes + 1; ; limit *= 2 {
		if ties, err := s.readPage(ctx, tiedRows, limit, dirty); err != nil || len(ties.rows) < limit {
			return ties, err
		}
	}
}

// emitLate emits the rows at the position that were not there before. They are one batch, so
// that its checkpoint covers them all.
func (s *source) emitLate(ctx context.Context, out api.Out, ties *page) error {
	c := &s.cursor
	if s.emitted != nil {
		c.Seen, c.Mixed, s.emitted = s.emitted.among(ties), false, nil
	}
	late, seen := c.Seen.added(ties, c.Mixed)
	c.Seen, c.Mixed = seen, false
	if len(late.rows) == 0 {
		return nil
	}
	return s.emitBatch(ctx, out, &late, 0, len(late.rows))
}

// counted are a table's first rows in the order of its key, at most as many as a source has counted.
type counted struct {
	rows        uint64
	first, last sql.NullInt64
}

// endAt reports whether these are the very rows that were counted. After a delete, later rows have taken their places.
func (c counted) endAt(count uint64, q sequence) bool {
	if c.rows != count || !c.last.Valid {
		return false
	}
	gapless := c.first.Int64 == q.start && c.last.Int64-q.start+1 == int64(count)
	return gapless || c.first.Int64 <= q.start && q.deletes == 0
}

// keyOfCount returns the key of the last row read, if the position is only a number of rows and a
// sequence numbers them. Otherwise it returns nil, and the first query skips that many.
func (s *source) keyOfCount(ctx context.Context) (*string, error) {
	p := s.cursor.position()
	if s.query.mode != byColumn || s.query.custom != nil || p.Value != nil || p.Rows == 0 || !s.order.numeric {
		return nil, nil
	}
	sequences, err := s.sequences(ctx)
	if err != nil || len(sequences) == 0 {
		return nil, err
	}
	var c counted
	column := s.query.tableColumn()
	text := fmt.Sprintf("SELECT count(*), min(k), max(k) FROM (SELECT %s AS k FROM %s ORDER BY k LIMIT %d) sluice_rows", column, s.query.table, min(p.Rows, math.MaxInt64))
	if err := s.eachRow(ctx, statement{text: text}, func(rows *sql.Rows) error { return rows.Scan(&c.rows, &c.first, &c.last) }); err != nil {
		return nil, err
	}
	key := strconv.FormatInt(c.last.Int64, 10)
	chosen := p.Rows == s.start.Rows // by start.from, so it means today's rows
	switch {
	case chosen && c.rows < p.Rows:
		return nil, nil
	case chosen, c.endAt(p.Rows, sequences[0]):
		return &key, nil
	}
	remedy := fmt.Sprintf("set incremental.column.name = %s, and start.from to the key of the last row delivered", column)
	if c.rows == p.Rows {
		remedy += " (" + key + " if none was deleted since the source last read)"
	}
	if s.statusPath != "" {
		remedy += ", and delete " + s.statusPath
	}
	return nil, fmt.Errorf("the position is a count of %d rows, but rows of table %s may have been deleted, so it could skip new ones; %s", p.Rows, s.query.table, remedy)
}

// replaceCount stores the key in place of a count at once: the next delete would change what the count means.
func (s *source) replaceCount(ctx context.Context, out api.Out) error {
	key, err := s.keyOfCount(ctx)
	if key == nil {
		return err
	}
	s.cursor.Start.Value = key
	if len(s.cursor.ahead) > 0 { // the other channels must keep their positions, and this one has rows to read
		return nil
	}
	at := s.cursor.checkpoint()
	at.Anew = true // the channels have this Pos already
	return out.Emit(ctx, record.NewSlab(0), at)
}
