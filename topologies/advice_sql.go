package topologies

import (
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// sqlExplanations are the codes of the sql source.
var sqlExplanations = map[string]string{
	"SL0530": `
A sql source reads by row offset.

Its position is the number of rows read, and each query skips that many. SQL
promises no order without ORDER BY, so after a DELETE, or in PostgreSQL an UPDATE,
or with concurrent writers, rows are skipped or repeated. Each query also takes
longer as the table grows.
Without count.rows = true, which --compat flume implies, a table is read by its
auto-increment primary key. incremental.column.name names another column that rises
with each new row. The stored offset of a table is taken over.`,

	"SL0531": `
The custom.query of a sql source has no $@$.

Without a position, every poll emits the whole result again. That suits a snapshot
of a small table. To get each row once, add a condition such as WHERE id > $@$.`,

	"SL0532": `
A sql source does not wait for open transactions.

Concurrent writers commit their rows in another order than that of the incremental
column. With wait.for.transactions = false, a row is skipped if its transaction
commits more than commit.delay after that of a later row. Remove the property
unless the table has a single writer, or the server cannot show open transactions.`,
}

// countsRows finds a position that is a number of rows.
var countsRows = regexp.MustCompile(`(?i)\b(limit|offset)\s+\$@\$`)

// jdbcDatabase finds the kind of database in a JDBC URL.
var jdbcDatabase = regexp.MustCompile(`^(?i)\s*jdbc:([a-z0-9-]+):`)

// foreignDatabase returns the property of a sql source whose URL names a database that
// sluice has no driver for, or "".
func foreignDatabase(k *kinds.Kind, values map[string]Value) string {
	property := NewSettings(k, "", values).Written("hibernate.connection.url")
	m := jdbcDatabase.FindStringSubmatch(values[property].Text)
	if m == nil || slices.Contains([]string{"postgresql", "mysql", "mariadb"}, strings.ToLower(m[1])) {
		return ""
	}
	return property
}

// sql warns of queries that can skip or repeat rows.
func (v *validator) sql(c *Component) {
	who := title(kinds.Source, c.Name)
	switch query := c.Settings.String("custom.query"); {
	case query == "" && c.Settings.Has("table") && !c.Settings.Has("incremental.column.name") && c.Settings.Bool("count.rows"):
		f := v.add("SL0530", Warning, c.place("table"), 0, "%s reads by row offset, so deleting or updating rows makes it skip or repeat others", who)
		f.Hint, f.Flume = "set count.rows = false, or incremental.column.name to a column that rises", "do the same"
	case query != "" && !strings.Contains(query, "$@$"):
		f := v.add("SL0531", Warning, c.place("custom.query"), 0, "%s has no $@$ in its query, so every poll emits all rows again", who)
		f.Hint, f.Flume = "add a condition such as WHERE id > $@$", "do the same"
	case query != "" && (countsRows.MatchString(query) || strings.EqualFold(c.Settings.String("custom.query.position"), "count")):
		f := v.add("SL0530", Warning, c.place("custom.query"), 0, "%s counts rows, so gaps, deletes and concurrent writers make it skip or repeat some", who)
		f.Hint, f.Flume = "write WHERE id > $@$ with a column that rises, and leave out custom.query.position", "do the same"
	case !c.Settings.Bool("wait.for.transactions"):
		f := v.add("SL0532", Warning, c.place("wait.for.transactions"), 0, "%s skips rows that concurrent writers commit out of order", who)
		f.Hint = "remove wait.for.transactions"
	}
}
