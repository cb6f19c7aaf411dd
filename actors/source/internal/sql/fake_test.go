package sql_test

import (
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"regexp"
	"slices"
	"strconv"
	"sync"

	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/source/internal/sql"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
)

// table stands in for a database with one table (id, line). It is its own connection and
// transaction, and understands "> N", LIMIT and OFFSET.
type table struct {
	mu   sync.Mutex
	rows [][]driver.Value
	down bool
}

func (tb *table) serve(src source.Source) source.Source {
	sql.UseConnection(src, func() (driver.Conn, error) { return tb, nil })
	return src
}

// add inserts a row for each id; its line is its number in the table.
func (tb *table) add(ids ...int) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	for _, id := range ids {
		tb.rows = append(tb.rows, []driver.Value{int64(id), sourcetest.Line(len(tb.rows))})
	}
}

func (tb *table) setDown(down bool) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	tb.down = down
}

var clause = regexp.MustCompile(`(>=?|LIMIT|OFFSET) '?(\d+)`)

func (tb *table) QueryContext(_ context.Context, query string, _ []driver.NamedValue) (driver.Rows, error) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	if tb.down {
		return nil, errors.New("connection\x1b reset")
	}
	n := map[string]int{">": -1}
	for _, m := range clause.FindAllStringSubmatch(query, -1) {
		n[m[1]], _ = strconv.Atoi(m[2])
	}
	rows := slices.DeleteFunc(slices.Clone(tb.rows), func(r []driver.Value) bool { return r[0].(int64) < int64(max(n[">"]+1, n[">="])) })
	rows = rows[min(n["OFFSET"], len(rows)):]
	return &result{rows: rows[:min(n["LIMIT"], len(rows))]}, nil
}

func (tb *table) BeginTx(context.Context, driver.TxOptions) (driver.Tx, error) { return tb, nil }
func (tb *table) Begin() (driver.Tx, error)                                    { return tb, nil }
func (tb *table) Prepare(string) (driver.Stmt, error)                          { return nil, errors.ErrUnsupported }
func (tb *table) Commit() error                                                { return nil }
func (tb *table) Rollback() error                                              { return nil }
func (tb *table) Close() error                                                 { return nil }

// result has the id last, where the query of a table has its incremental column.
type result struct{ rows [][]driver.Value }

func (r *result) Columns() []string { return []string{"line", "id"} }
func (r *result) Close() error      { return nil }

func (r *result) Next(dest []driver.Value) error {
	if len(r.rows) == 0 {
		return io.EOF
	}
	dest[0], dest[1], r.rows = r.rows[0][1], r.rows[0][0], r.rows[1:]
	return nil
}
