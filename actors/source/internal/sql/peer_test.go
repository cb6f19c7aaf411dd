package sql_test

import (
	"context"
	stdsql "database/sql"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/sql"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// database is a real server.
type database struct {
	*peers.Peer
	db       *stdsql.DB
	url      string
	settings map[string]string
}

func startDatabase(t *testing.T, name string) *database {
	p := peers.Start(t, name)
	d := &database{Peer: p, url: p.Values["url"]}
	d.settings = map[string]string{
		"hibernate.connection.url": d.url, "hibernate.connection.user": p.Values["user"], "hibernate.connection.password": p.Values["password"],
		"run.query.delay": "0", "commit.delay": "0", "enclose.by.quotes": "false",
	}
	u, err := url.Parse(strings.TrimPrefix(d.url, "jdbc:"))
	if err != nil {
		t.Fatal(err)
	}
	login := p.Values["user"] + ":" + p.Values["password"]
	if name == "postgres" {
		d.db, err = stdsql.Open("postgres", "postgres://"+login+"@"+u.Host+u.Path+"?sslmode=disable")
	} else {
		d.db, err = stdsql.Open("mysql", login+"@tcp("+u.Host+")"+u.Path+"?multiStatements=true")
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.db.Close() })
	return d
}

func (d *database) exec(t *testing.T, query string) {
	t.Helper()
	if _, err := d.db.Exec(query); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
}

func (d *database) create(t *testing.T, columns, rows string) {
	t.Helper()
	d.exec(t, "DROP TABLE IF EXISTS t; CREATE TABLE t ("+columns+"); INSERT INTO t VALUES "+rows)
}

// pick returns the one that is for this database.
func (d *database) pick(postgres, mariadb string) string {
	if d.Name == "postgres" {
		return postgres
	}
	return mariadb
}

func (d *database) verify(t *testing.T, pairs ...string) error {
	return sourcetest.New(t, sql.New, "sql", with(d.settings, pairs...), sourcetest.Env(t)).(api.Verifier).Verify(t.Context())
}

func TestSQLAgainstRealDatabases(t *testing.T) {
	tier.Full(t)
	for _, name := range []string{"postgres", "mariadb"} {
		t.Run(name, func(t *testing.T) {
			d := startDatabase(t, name)
			t.Run("bodies", d.bodies)
			t.Run("positions", d.positions)
			t.Run("writers", d.writers)
			t.Run("ties", d.ties)
			t.Run("collations", d.collations)
			t.Run("primary keys", d.primaryKeys)
			t.Run("sequences", d.sequences)
			t.Run("counts", d.counts)
			t.Run("verify", d.verifies)
			t.Run("timeout", d.timesOut)
			t.Run("restart", d.restarts)
		})
	}
}

// The bodies are those of flume-ng-sql-source 1.5.1 for the same rows.
func (d *database) bodies(t *testing.T) {
	d.create(t, "a int, b varchar(20), c char(4), d boolean, e float4, f float8, g decimal(12,8), h date, i time(3), j "+d.pick("timestamp", "datetime(6)")+", k bigint",
		`(1, 'a "b",
世界', 'x', true, 0.1, 12345678.5, 12.5, '2026-01-02', '03:04:05.678', '2026-01-02 03:04:05.120', 9007199254740993),
		(2, '', NULL, false, 100, 0.0001, 0, NULL, NULL, '2026-01-02 00:00:00', -1)`)
	out := new(sourcetest.Out)
	sourcetest.Start(t, sourcetest.New(t, sql.New, "sql", with(d.settings, "table", "t", "count.rows", "true", "enclose.by.quotes", "true"), sourcetest.Env(t)), out)
	records := out.WaitRecords(t, 2)
	want := []string{
		`"1","a ""b"",` + "\n" + `世界","` + d.pick("x   ", "x") + `","true","0.1","1.23456785E7","12.50000000","2026-01-02","03:04:05","2026-01-02 03:04:05.12","9007199254740993"`,
		`"2","","","false","100.0","1.0E-4","0E-8","","","2026-01-02 00:00:00.0","-1"`,
	}
	if got := out.Bodies(); !slices.Equal(got, want) || records[0].Headers["timestamp"] == "" {
		t.Errorf(" got %q\nwant %q\nheaders %v", got, want, records[0].Headers)
	}
}

// positions reads one row with each run, so that every key makes the round trip.
func (d *database) positions(t *testing.T) {
	for _, c := range []struct{ typ, from, keys string }{
		{"bigint", "-9", "-5|9007199254740992|9007199254740993"},
		{"decimal(20,9)", "-9", "0|0.000000001|0.000000002"},
		{"float8", "-9", "0.1|0.30000000000000004|1e20"},
		{"varchar(30)", "a", `'b'' OR ''1''=''1'|'c; DROP TABLE t -- $@$'|'d?$1'`},
		{"date", "2000-01-01", "'2026-01-01'|'2026-01-02'|'2026-01-03'"},
		{d.pick("timestamp", "datetime(6)"), "2000-01-01", "'2026-01-02 03:04:05'|'2026-01-02 03:04:05.000001'|'2026-01-02 03:04:05.1'"},
		{d.pick("timestamptz", "timestamp(6)"), "2000-01-01", "'2026-01-02 03:04:05'|'2026-01-02 03:04:05.000001'|'2026-01-02 03:04:05.1'"},
	} {
		keys := strings.Split(c.keys, "|")
		d.create(t, "n int, k "+c.typ, fmt.Sprintf("(3, %s), (1, %s), (2, %s)", keys[2], keys[0], keys[1]))
		for _, pairs := range [][]string{
			{"table", "t", "columns.to.select", "n", "incremental.column.name", "k"},
			{"custom.query", "SELECT * FROM t WHERE t.k > '$@$';", "start.from", c.from},
		} {
			env, got := sourcetest.Env(t), ""
			for range keys {
				out := new(sourcetest.Out)
				run := sourcetest.Start(t, sourcetest.New(t, sql.New, "sql", with(with(d.settings, pairs...), "batch.size", "1"), env), out)
				got += out.WaitRecords(t, 1)[0].Body[:1]
				run.Stop()
				env.Checkpoints = out.Checkpoints(1)
			}
			if got != "123" {
				t.Errorf("%s with %s: read the rows %s", c.typ, pairs[0], got)
			}
		}
	}
}

// collations has pages end among keys that are spelled differently, and equal for the server.
func (d *database) collations(t *testing.T) {
	if d.Name == "postgres" {
		d.exec(t, "CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level1', deterministic = false)")
	}
	text := "varchar(9) " + d.pick("COLLATE loose", "CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_ci")
	for typ, keys := range map[string][]any{
		text:      {"a", "e", "é", "È", "ss", "ß", "ss", "ß", "ſs", "z"},
		"numeric": {"0", "1", "1.0", "1.00", "2", "2.0", "2", "2.0", "2.00", "3"},
	} {
		for _, pairs := range [][]string{
			{"table", "t", "incremental.column.name", "k", "max.rows", "3"},
			{"table", "t", "incremental.column.name", "k"},
			{"custom.query", "SELECT * FROM t WHERE k > '$@$' LIMIT 2", "start.from", "-1"},
		} {
			d.create(t, "n int, k "+typ, fmt.Sprintf("(0,'%s'), (1,'%s'), (2,'%s'), (3,'%s'), (4,'%s'), (5,'%s'), (6,'%s'), (7,'%s')", keys[:8]...))
			out := new(sourcetest.Out)
			run := sourcetest.Start(t, sourcetest.New(t, sql.New, "sql", with(d.settings, pairs...), sourcetest.Env(t)), out)
			for n := 8; n < len(keys); n++ {
				out.WaitRecords(t, n)
				d.exec(t, fmt.Sprintf("INSERT INTO t VALUES (%d, '%s')", n, keys[n]))
			}
			out.WaitRecords(t, len(keys))
			run.Stop()
			if got := slices.Compact(slices.Sorted(slices.Values(out.Bodies()))); len(got) != len(keys) || out.Len() != len(keys) {
				t.Errorf("%s with %s: got %q, want each row once", typ, pairs, out.Bodies())
			}
		}
	}
}

func (d *database) verifies(t *testing.T) {
	d.create(t, "id int", "(1)")
	const at = "hibernate.connection.url"
	named, ca := strings.Replace(d.url, "127.0.0.1", "localhost", 1), d.pick("&sslrootcert=", "&trustCertificateKeyStoreUrl=file:")+d.Values["ca"]
	verifyCA, verifyFull := d.pick("?sslmode=verify-ca", "?sslMode=VERIFY_CA"), d.pick("?ssl=true", "?sslMode=VERIFY_IDENTITY")
	encrypted := d.pick("SELECT 1/(SELECT count(*) FROM pg_stat_ssl WHERE pid = pg_backend_pid() AND ssl) LIMIT 1",
		"SELECT (SELECT 1 UNION SELECT 2 FROM information_schema.session_status WHERE variable_name = 'SSL_CIPHER' AND variable_value = '') LIMIT 1")
	for _, c := range []struct {
		pairs []string
		want  string // in the error
	}{
		{[]string{"custom.query", encrypted}, ""},
		{[]string{"custom.query", encrypted, at, d.url + d.pick("?sslmode=disable", "?useSSL=false")}, d.pick("division by zero", "more than 1 row")},
		{[]string{at, d.url + verifyCA + ca}, ""},
		{[]string{at, named + verifyFull + ca}, ""},
		{[]string{at, d.url + verifyFull + ca}, "a host name that its certificate lists"},
		{[]string{at, d.url + verifyCA}, "name the server's CA"},
		{[]string{at, strings.Replace(d.url, "//", "//"+closedAddress(t)+",", 1)}, ""},
		{[]string{at, d.url + "?password=hunter2"}, "check hibernate.connection.user"},
		{[]string{at, d.url + "2"}, "check the database name"},
		{[]string{"table", "nope"}, "check the table or query"},
	} {
		err := d.verify(t, append([]string{"table", "t", "incremental.column.name", "id"}, c.pairs...)...)
		if (err == nil) != (c.want == "") || err != nil && (!strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2")) {
			t.Errorf("%q: got %v, want %q", c.pairs, err, c.want)
		}
	}
}

func closedAddress(t *testing.T) string {
	addr, err := freeport.Addr()
	if err != nil {
		t.Fatal(err)
	}
	return addr
}

func (d *database) timesOut(t *testing.T) {
	err := d.verify(t, "custom.query", "SELECT "+d.pick("pg_sleep", "sleep")+"(60) LIMIT 1", "query.timeout", "500")
	if err == nil || !strings.Contains(err.Error(), "raise query.timeout") {
		t.Errorf("got %v", err)
	}
}

func (d *database) restarts(t *testing.T) {
	d.create(t, "id int", "(1), (2)")
	out := new(sourcetest.Out)
	src := sourcetest.New(t, sql.New, "sql", with(d.settings, "custom.query", "SELECT id FROM t WHERE id > $@$"), sourcetest.Env(t))
	sourcetest.Start(t, src, out)
	out.WaitRecords(t, 2)
	until := func(what string, done func() bool) {
		poll := time.Tick(10 * time.Millisecond) // a real server sends no signal
		for deadline := time.Now().Add(time.Minute); !done(); <-poll {
			if time.Now().After(deadline) {
				t.Fatalf("no %s within a minute", what)
			}
		}
	}
	d.Kill(t, "db")
	until("problem", func() bool {
		p := src.(api.ProblemReporter).Problem()
		return p != nil && strings.Contains(p.Reason, "cannot connect")
	})
	d.Restart(t, "db")
	until("database", func() bool { _, err := d.db.Exec("SELECT 1"); return err == nil })
	d.exec(t, "INSERT INTO t VALUES (3)")
	until("third row", func() bool { return out.Len() > 2 })
	if got, p := strings.Join(out.Bodies(), " "), src.(api.ProblemReporter).Problem(); got != "1 2 3" || p != nil {
		t.Errorf("got %s and the problem %v", got, p)
	}
}

func TestSQLGivesUpOnASilentServer(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	for _, scheme := range []string{"postgresql", "mysql"} {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		src := sourcetest.New(t, sql.New, "sql", with(fakeSettings, "hibernate.connection.url", "jdbc:"+scheme+"://"+ln.Addr().String()+"/d"), sourcetest.Env(t))
		if err := src.(api.Verifier).Verify(ctx); err == nil || !strings.Contains(err.Error(), "timed out") {
			t.Errorf("%s: got %v", scheme, err)
		}
		cancel()
	}
}
