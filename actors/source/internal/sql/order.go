package sql

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// orderCheckEvery is the least time between two looks at the server's catalog.
const orderCheckEvery = time.Second

const acceptDisorder = "set check.sequence = false, and commit.delay above the time that a row can come late"

// keyOrder keeps the source from reading by a column in which new rows can get a value below the
// position, since no query would find those.
type keyOrder struct {
	numeric bool     // only then can a sequence number the column
	names   []string // that the column may have in its table
	checked time.Time

	// top is the table's highest key at the last check, and position the source's. It is nil before the first.
	top      sql.NullInt64
	position *int64
	// reset lasts for the run: its evidence is gone once the new keys have passed the position.
	reset error
}

func (o *keyOrder) connected(typ string, names ...string) {
	o.numeric = strings.Contains(typ, "INT") && typ != "INTERVAL" || typ == "NUMERIC"
	o.names = names
	o.checked = time.Time{}
}

func (o *keyOrder) isColumn(name string) bool {
	return slices.ContainsFunc(o.names, func(n string) bool { return sameColumn(n, name) })
}

// disorder says how q can give a new row a lower value than a committed one has, or returns nil.
func (q sequence) disorder() error {
	switch {
	case q.name == "" && q.increment > 1:
		return fmt.Errorf("auto_increment_increment is %d, so another primary may add rows below the position; "+
			"if only one takes writes, or they lag little, %s", q.increment, acceptDisorder)
	case q.increment < 0 || q.cycles:
		return fmt.Errorf("sequence %s descends or cycles, so new rows can get values below the position; "+
			"alter it, or name a column that rises in incremental.column.name", q.name)
	case q.cache > 1:
		return fmt.Errorf("sequence %s has CACHE %d, so one session can add rows below another's; run ALTER SEQUENCE %[1]s CACHE 1, "+
			"or if only one session writes, set check.sequence = false", q.name, q.cache)
	case q.increment > 1:
		return fmt.Errorf("sequence %s has INCREMENT %d, so a writer that takes blocks of values, as Hibernate does, can add rows below another's; "+
			"name a time column in incremental.column.name, or if each row draws its own value, set check.sequence = false", q.name, q.increment)
	}
	return nil
}

// checkOrder fails while new rows can appear below the position.
func (s *source) checkOrder(ctx context.Context) error {
	o := &s.order
	if o.reset != nil || !s.checkSequence || !o.numeric || time.Since(o.checked) < orderCheckEvery {
		return o.reset
	}
	sequences, err := s.sequences(ctx)
	if err != nil {
		return fmt.Errorf("look up the column's sequence (check.sequence): %w", err)
	}
	for _, q := range sequences {
		if err := q.disorder(); err != nil {
			return err
		}
	}
	o.checked = time.Now()
	if len(sequences) == 0 || s.query.custom != nil {
		return nil
	}
	return s.checkReset(ctx, sequences[0])
}

// checkReset fails if the table's keys have begun again, as after TRUNCATE.
func (s *source) checkReset(ctx context.Context, q sequence) error {
	c := &s.cursor
	value := c.position().Value
	if value == nil || c.read == 0 && c.Start.Rows == 0 { // start.from may lie ahead of the table
		return nil
	}
	at, err := strconv.ParseInt(*value, 10, 64)
	if err != nil {
		return nil // an unsigned or decimal key beyond this range
	}
	var text sql.NullString
	st := statement{text: fmt.Sprintf("SELECT max(%s) FROM %s", s.query.tableColumn(), s.query.table)}
	if err := s.eachRow(ctx, st, func(rows *sql.Rows) error { return rows.Scan(&text) }); err != nil {
		return err
	}
	top := integer(text)
	if top.Valid && top.Int64 < at && !s.server.postgres {
		q.last = s.lastAutoIncrement(ctx)
	}
	if s.order.step(at, top, q.last) {
		s.order.reset = fmt.Errorf("the keys of table %s have begun again: the highest is %d, below the position %d, so new rows would be skipped; "+
			"stop the source, and run sluice source rewind with --to start, or with the last key that needs no reading", s.query.table, top.Int64, at)
	}
	return s.order.reset
}

// step notes the table's highest key, and reports whether keys are drawn below the position. A low
// top alone is no evidence, since the newest rows may have been deleted.
func (o *keyOrder) step(position int64, top, lastDrawn sql.NullInt64) (reset bool) {
	idle := o.position != nil && *o.position == position // else the top has risen with rows that were read
	rose := idle && (!o.top.Valid || top.Int64 > o.top.Int64)
	o.top = top
	o.position = &position
	if !top.Valid || top.Int64 >= position {
		return false
	}
	return rose || lastDrawn.Valid && lastDrawn.Int64 < position
}

// integer is not valid for NULL, or a number that does not fit.
func integer(text sql.NullString) sql.NullInt64 {
	n, err := strconv.ParseInt(text.String, 10, 64)
	return sql.NullInt64{Int64: n, Valid: err == nil}
}
