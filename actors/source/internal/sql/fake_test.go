package sql_test

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/lib/pq"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/sql"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
)

// table stands in for a database with one table (id, line). It is its own connection and
// transaction, and understands comparisons, ORDER BY in capitals, LIMIT and OFFSET.
type table struct {
	mu                   sync.Mutex
	rows                 [][]driver.Value
	open                 []driver.Value // the lines that are not committed
	down, dirty, standby bool
	// serial makes id an AUTO_INCREMENT primary key. Its increment is 1 + skip.
	serial      bool
	skip, added int
}

func (tb *table) serve(src api.Source) api.Source {
	sql.UseConnection(src, func() (driver.Conn, error) { return tb, nil })
	return src
}

// add inserts a row for each id; its line is its number in the table.
func (tb *table) add(ids ...int) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	for _, id := range ids {
		tb.rows = append(tb.rows, []driver.Value{int64(id), sourcetest.Line(tb.added)})
		tb.added++
	}
}

// purge deletes the rows up to an id.
func (tb *table) purge(id int64) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	tb.rows = slices.DeleteFunc(tb.rows, func(r []driver.Value) bool { return r[0].(int64) <= id })
}

func (tb *table) setDown(down bool) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	tb.down = down
}

// begin inserts a row that only READ UNCOMMITTED sees until commit is called.
func (tb *table) begin(id int) (commit func()) {
	tb.add(id)
	tb.mu.Lock()
	defer tb.mu.Unlock()
	line := tb.rows[len(tb.rows)-1][1]
	tb.open = append(tb.open, line)
	return func() {
		tb.mu.Lock()
		defer tb.mu.Unlock()
		tb.open = slices.DeleteFunc(tb.open, func(v driver.Value) bool { return v == line })
	}
}

var clause = regexp.MustCompile(`(?i)(>=?|=|LIMIT|OFFSET) '?(\d+)`)

func (tb *table) QueryContext(_ context.Context, query string, _ []driver.NamedValue) (driver.Rows, error) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	if tb.down {
		return nil, errors.New("connection\x1b reset")
	}
	if strings.Contains(query, "pg_") || strings.Contains(query, "IS NULL") {
		r := &result{columns: 1}
		for _, line := range tb.open {
			if strings.Contains(query, "virtualtransaction") {
				r.rows = append(r.rows, []driver.Value{nil, line})
			}
		}
		return r, nil
	}
	n := map[string]int64{">": -1}
	for _, m := range clause.FindAllStringSubmatch(query, -1) {
		n[strings.ToUpper(m[1])], _ = strconv.ParseInt(m[2], 10, 64)
	}
	rows := slices.DeleteFunc(slices.Clone(tb.rows), func(r []driver.Value) bool {
		equal, tied := n["="]
		return r[0].(int64) < max(n[">"]+1, n[">="]) || tied && r[0] != equal || !tb.dirty && slices.Contains(tb.open, r[1])
	})
	if strings.Contains(query, "ORDER BY") {
		slices.SortStableFunc(rows, func(a, b []driver.Value) int { return cmp.Compare(a[0].(int64), b[0].(int64)) })
	}
	if strings.Contains(query, "DESC") {
		slices.Reverse(rows)
	}
	rows = rows[min(int(n["OFFSET"]), len(rows)):]
	page := rows[:min(int(n["LIMIT"]), len(rows))]
	switch {
	case strings.Contains(query, "@@"):
		return &oneRow{values: []driver.Value{int64(1 + tb.skip)}}, nil
	case strings.HasPrefix(query, "SHOW COLUMNS") && tb.serial:
		return &oneRow{values: []driver.Value{"id", "bigint", "NO", "PRI", nil, "auto_increment"}}, nil
	case strings.HasPrefix(query, "SELECT max"):
		return &oneRow{values: []driver.Value{idAt(rows, len(rows)-1)}}, nil
	case strings.HasPrefix(query, "SELECT count"):
		return &oneRow{values: []driver.Value{int64(len(page)), idAt(page, 0), idAt(page, len(page)-1)}}, nil
	}
	return &result{columns: 2, rows: page}, nil
}

func idAt(rows [][]driver.Value, i int) driver.Value {
	if len(rows) == 0 {
		return nil
	}
	return rows[i][0]
}

func (tb *table) ExecContext(context.Context, string, []driver.NamedValue) (driver.Result, error) {
	return driver.ResultNoRows, nil
}

func (tb *table) BeginTx(_ context.Context, o driver.TxOptions) (driver.Tx, error) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	if tb.standby && !o.ReadOnly {
		return nil, &pq.Error{Code: "0A000"}
	}
	tb.dirty = o.Isolation != 0
	return tb, nil
}

func (tb *table) Begin() (driver.Tx, error)           { return tb, nil }
func (tb *table) Prepare(string) (driver.Stmt, error) { return nil, errors.ErrUnsupported }
func (tb *table) Commit() error                       { return nil }
func (tb *table) Rollback() error                     { return nil }
func (tb *table) Close() error                        { return nil }

// result has the id last, where the query of a table has its incremental column.
type result struct {
	rows    [][]driver.Value
	columns int
}

func (r *result) Columns() []string { return []string{"line", "id"}[:r.columns] }
func (r *result) Close() error      { return nil }

func (r *result) ColumnTypeDatabaseTypeName(i int) string { return []string{"", "BIGINT"}[i] }

func (r *result) Next(dest []driver.Value) error {
	if len(r.rows) == 0 {
		return io.EOF
	}
	copy(dest, []driver.Value{r.rows[0][1], r.rows[0][0]})
	r.rows = r.rows[1:]
	return nil
}

// oneRow is the answer to a question about the table.
type oneRow struct {
	values []driver.Value
	read   bool
}

func (r *oneRow) Columns() []string { return make([]string, len(r.values)) }
func (r *oneRow) Close() error      { return nil }

func (r *oneRow) Next(dest []driver.Value) error {
	if r.read {
		return io.EOF
	}
	r.read = true
	copy(dest, r.values)
	return nil
}
