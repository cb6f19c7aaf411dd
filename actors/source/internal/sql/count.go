package sql

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"strconv"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/persistence/record"
)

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
