package sql

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/topologies"
)

const urlProperty = "hibernate.connection.url"

// pollDelayMin keeps run.query.delay = 0 from spinning.
const pollDelayMin = 10 * time.Millisecond

type config struct {
	urlText  string // as written; it may hold a password
	database string // hosts and name, to be shown
	server   *server
	ignored  []string // the URL's parameters that have no effect
	query    query
	start    position
	format   csvFormat

	statusPath                   string // "" without a status file
	batchSize, maxRows, maxBytes int
	pollDelay, timeout           time.Duration
	commitDelay                  time.Duration
	readOnly, awaitCommits       bool
	checkSequence                bool
}

func readConfig(s topologies.Settings) (config, error) {
	c := config{
		urlText:   strings.TrimSpace(s.String(urlProperty)),
		batchSize: max(1, s.Int("batch.size")), maxRows: cmp.Or(s.Int("max.rows"), math.MaxInt32), maxBytes: s.Int("max.bytes"),
		pollDelay: max(pollDelayMin, s.Duration("run.query.delay")), timeout: s.Duration("query.timeout"), readOnly: s.Bool("read.only"),
		commitDelay: s.Duration("commit.delay"), awaitCommits: s.Bool("wait.for.transactions"), format: readFormat(s),
		checkSequence: s.Bool("check.sequence"),
	}
	if name := strings.TrimSpace(s.String("status.file.name")); name != "" {
		c.statusPath = filepath.Join(s.Path("status.file.path"), name)
	}
	switch err := c.readServer(s); {
	case errors.Is(err, fs.ErrNotExist): // only a warning in validate: it may exist where the agent runs
		return c, fmt.Errorf("%s: %w", s.Name(), err)
	case err != nil:
		s.Fail(cmp.Or(s.Written(urlProperty), urlProperty), err.Error())
		return c, s.Err()
	}
	if c.query = readQuery(s, c.server.postgres); s.Err() != nil {
		return c, s.Err()
	}
	if size := c.query.clauses.pageSize; size > 0 {
		c.maxRows = min(c.maxRows, size)
	}
	switch from := strings.TrimSpace(s.String("start.from")); {
	case c.query.custom != nil || c.query.column == "":
		var err error
		if c.start, err = c.query.parseIndex(from); err != nil {
			s.Fail(cmp.Or(s.Written("start.from"), "start.from"), err.Error())
		}
	case from != "0": // the plugin's default, which means every row whatever the column's type
		c.start.Value = &from
	}
	return c, s.Err()
}

// hibernateOnly are the names after hibernate.connection. that are not for the driver.
var hibernateOnly = []string{"url", "user", "username", "password", "driver_class", "provider_class", "autocommit", "pool_size", "isolation", "release_mode"}

func (c *config) readServer(s topologies.Settings) error {
	u, err := parseURL(c.urlText)
	if err != nil {
		return err
	}
	c.database = u.String()
	for _, name := range s.Keys("hibernate.connection.") {
		if _, inURL := u.params[strings.ToLower(name)]; !inURL && !slices.Contains(hibernateOnly, name) {
			u.params[strings.ToLower(name)] = strings.TrimSpace(s.String("hibernate.connection." + name))
		}
	}
	user := cmp.Or(u.params.take("user"), s.String("hibernate.connection.user"))
	password := cmp.Or(u.params.take("password"), s.String("hibernate.connection.password"))
	if user == "" {
		s.Fail("hibernate.connection.user", "name the database user here, or in the URL's user parameter")
	}
	newServer := newMySQL
	if u.scheme == "postgresql" {
		newServer = newPostgres
	}
	if c.server, err = newServer(u, user, password); err != nil {
		return err
	}
	c.ignored, err = u.params.rest()
	return err
}

func readQuery(s topologies.Settings, postgres bool) query {
	text := func(name string) string { return strings.TrimSpace(s.String(name)) }
	q := query{table: text("table"), columns: text("columns.to.select"), column: text("incremental.column.name"), text: text("custom.query"), postgres: postgres}
	if q.text == "" {
		if q.table == "" {
			s.Fail("table", "set table or custom.query")
		}
		if q.column != "" || !s.Bool("count.rows") {
			q.mode = byColumn
		}
		return q
	}
	var err error
	switch q.custom, err = parseTemplate(q.text, postgres); {
	case err != nil:
		s.Fail("custom.query", err.Error())
	case !q.custom.positioned:
		q.mode, q.column = whole, ""
	case strings.EqualFold(text("custom.query.position"), "count"), q.custom.counted && s.Bool("count.rows"):
		q.mode, q.column = byCount, ""
	case q.custom.counted:
		s.Fail("custom.query", "$@$ after LIMIT or OFFSET counts rows, so new rows are skipped after old ones are deleted; "+
			"write WHERE id > $@$ with a column that rises, or set count.rows = true if no row is ever deleted or updated")
	default:
		q.mode = byColumn
		if q.clauses, err = findClauses(q.custom.tokens); err != nil {
			s.Fail("custom.query", err.Error())
		}
	}
	return q
}

func readFormat(s topologies.Settings) csvFormat {
	f := csvFormat{delimiter: s.String("delimiter.entry"), quoteAll: s.Bool("enclose.by.quotes")}
	_, size := utf8.DecodeRuneInString(f.delimiter)
	if f.delimiter = f.delimiter[:size]; f.delimiter == "" || f.delimiter == `"` {
		s.Fail("delimiter.entry", "want one character other than a double quote")
	}
	var err error
	if f.charset, err = charsets.Lookup(s.String("default.charset.resultset")); err != nil {
		s.Fail("default.charset.resultset", err.Error())
	}
	return f
}
