package sql

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// sequence is what numbers a column: a sequence of PostgreSQL, or MySQL's AUTO_INCREMENT.
type sequence struct {
	column  string // quoted
	primary bool   // the column is in the primary key
	name    string // PostgreSQL only

	start, increment, cache int64
	cycles                  bool
	last                    sql.NullInt64 // the last value drawn, if this user may see it
	deletes                 int64         // of the table's rows, as far as the server has counted them
}

// postgresSequences lists those that an integer column owns, or calls in its default.
const postgresSequences = `SELECT quote_ident(a.attname),
  EXISTS (SELECT FROM pg_index i WHERE i.indrelid = a.attrelid AND i.indisprimary AND a.attnum = ANY (i.indkey)),
  s.seqrelid::regclass::text, s.seqstart, s.seqincrement, s.seqcache, s.seqcycle,
  CASE WHEN has_sequence_privilege(s.seqrelid, 'SELECT, USAGE') AND NOT pg_is_in_recovery() THEN pg_sequence_last_value(s.seqrelid) END,
  pg_stat_get_tuples_deleted(a.attrelid)
FROM pg_attribute a, LATERAL (
  SELECT objid FROM pg_depend
  WHERE classid = 'pg_class'::regclass AND refclassid = classid AND refobjid = a.attrelid AND refobjsubid = a.attnum
  UNION SELECT d.refobjid FROM pg_attrdef f JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = f.oid
  WHERE f.adrelid = a.attrelid AND f.adnum = a.attnum AND d.refclassid = 'pg_class'::regclass
) used (id) JOIN pg_sequence s ON s.seqrelid = used.id
WHERE a.attnum > 0 AND a.atttypid IN ('int2'::regtype, 'int4'::regtype, 'int8'::regtype, 'numeric'::regtype) AND a.attrelid `

const (
	ofTable = `= $1::regclass ORDER BY a.attnum`
	// The locks of a query name its tables, also those behind views.
	ofLockedTables = `IN (SELECT relation FROM pg_locks WHERE pid = pg_backend_pid()) ORDER BY a.attrelid, a.attnum`
)

var (
	// plainTable excludes a join or a subquery, which the plugin accepts as a table.
	plainTable        = regexp.MustCompile("^(`[^`]*`|\"[^\"]*\"|[^\\s(),`\"])+$")
	nextAutoIncrement = regexp.MustCompile(`\n\).* AUTO_INCREMENT=(\d+)`)
)

// findPrimaryKey makes the generated column of the table's primary key the incremental one.
func (s *source) findPrimaryKey(ctx context.Context) (err error) {
	var all []sequence
	switch {
	case !plainTable.MatchString(s.query.table):
	case s.server.postgres:
		all, err = s.postgresSequences(ctx, statement{text: postgresSequences + ofTable, args: []any{s.query.table}})
	default:
		all, err = s.autoIncrements(ctx)
	}
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(q sequence) bool { return q.primary })
	if i < 0 {
		return fmt.Errorf("table %s has no serial, identity or AUTO_INCREMENT primary key to follow; set incremental.column.name "+
			"to a column that rises with each new row, or count.rows = true if no row is ever deleted or updated", s.query.table)
	}
	s.query.primaryKey = all[i].column
	s.cursor.PrimaryKey = all[i].column
	return nil
}

// sequences are those of the incremental column. A query may join several tables that have its name.
func (s *source) sequences(ctx context.Context) (all []sequence, err error) {
	if s.server.postgres {
		var noRows statement
		if noRows, err = s.query.at(s.cursor.position(), nextRows, s.key, 0); err == nil && len(noRows.args) == 0 {
			all, err = s.postgresSequences(ctx, statement{prelude: noRows.text, text: postgresSequences + ofLockedTables})
		}
	} else {
		all, err = s.autoIncrements(ctx)
	}
	return slices.DeleteFunc(all, func(q sequence) bool { return !s.order.isColumn(q.column) }), err
}

func (s *source) postgresSequences(ctx context.Context, st statement) (all []sequence, err error) {
	err = s.eachRow(ctx, st, func(rows *sql.Rows) error {
		var q sequence
		err := rows.Scan(&q.column, &q.primary, &q.name, &q.start, &q.increment, &q.cache, &q.cycles, &q.last, &q.deletes)
		all = append(all, q)
		return err
	})
	return all, err
}

// autoIncrements returns MySQL's one sequence of a table, if it has that. Where the table is
// unknown, the incremental column is taken to have one.
func (s *source) autoIncrements(ctx context.Context) (all []sequence, err error) {
	q := sequence{start: 1, cache: 1}
	err = s.eachRow(ctx, statement{text: "SELECT @@global.auto_increment_increment"}, func(rows *sql.Rows) error { return rows.Scan(&q.increment) })
	if err != nil {
		return nil, err
	}
	if s.query.custom != nil || !plainTable.MatchString(s.query.table) {
		q.column = s.order.names[0]
		return []sequence{q}, nil
	}
	err = s.eachRow(ctx, statement{text: "SHOW COLUMNS FROM " + s.query.table}, func(rows *sql.Rows) error {
		var name, key, extra string
		var unused any
		err := rows.Scan(&name, &unused, &unused, &key, &unused, &extra)
		if strings.Contains(strings.ToLower(extra), "auto_increment") {
			q.column = "`" + strings.ReplaceAll(name, "`", "``") + "`"
			q.primary = key == "PRI"
			all = append(all, q)
		}
		return err
	})
	return all, err
}

// lastAutoIncrement is unknown if this user may not see it. information_schema would answer from a cache of a day.
func (s *source) lastAutoIncrement(ctx context.Context) sql.NullInt64 {
	var name, definition string
	err := s.eachRow(ctx, statement{text: "SHOW CREATE TABLE " + s.query.table}, func(rows *sql.Rows) error { return rows.Scan(&name, &definition) })
	m := nextAutoIncrement.FindStringSubmatch(definition)
	if err != nil || m == nil {
		return sql.NullInt64{}
	}
	next, err := strconv.ParseInt(m[1], 10, 64)
	return sql.NullInt64{Int64: next - 1, Valid: err == nil}
}

// eachRow calls scan for each row of a statement.
func (s *source) eachRow(ctx context.Context, st statement, scan func(*sql.Rows) error) error {
	st.readOnly = s.readOnly
	st.timeout = s.timeout
	return s.session.query(ctx, st, func(rows *sql.Rows) error {
		for rows.Next() {
			if err := scan(rows); err != nil {
				return err
			}
		}
		return nil
	})
}
