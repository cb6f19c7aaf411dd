package connectors

import (
	"database/sql"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/lib/pq"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func openDatabase(t *testing.T, p *peers.Peer) *sql.DB {
	u, err := url.Parse(strings.TrimPrefix(p.Values["url"], "jdbc:"))
	if err != nil {
		t.Fatal(err)
	}
	login := p.Values["user"] + ":" + p.Values["password"]
	driver, dsn := "mysql", login+"@tcp("+u.Host+")"+u.Path
	if p.Name == "postgres" {
		driver, dsn = "postgres", "postgres://"+login+"@"+u.Host+u.Path+"?sslmode=disable"
	}
	db, err := sql.Open(driver, dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// insertLines adds the feed's next lines as rows. Their ids have gaps, and come in threes.
func insertLines(l *harness.LogAgent, db *sql.DB, table string, count int) {
	var rows []string
	for range count {
		line := harness.AppendLine(nil, l.Feed.Next, 40)
		rows = append(rows, fmt.Sprintf("(%d, '%s')", 1+l.Feed.Next/3*7, line[:len(line)-1]))
		l.Feed.Next++
		l.Feed.Bytes += int64(len(line))
	}
	if _, err := db.Exec("INSERT INTO " + table + " VALUES " + strings.Join(rows, ",")); err != nil {
		l.T.Fatal(err)
	}
}

func TestSQLDeliversEachRowOnceOverKillsOfAgentAndDatabase(t *testing.T) {
	tier.Full(t)
	for _, name := range []string{"postgres", "mariadb"} {
		t.Run(name, func(t *testing.T) {
			p := peers.Start(t, name)
			db := openDatabase(t, p)
			for _, c := range []struct{ name, channel, setting string }{
				{"column", "file", "incremental.column.name = id"},
				{"offset", "file", "count.rows = true"},
				{"memory", "memory", "incremental.column.name = id"},
			} {
				t.Run(c.name, func(t *testing.T) {
					insertUnderKills(t, p, db, c.channel, c.setting)
				})
			}
		})
	}
}

func insertUnderKills(t *testing.T, p *peers.Peer, db *sql.DB, channel, setting string) {
	table := fmt.Sprint("lines", time.Now().UnixNano())
	for _, statement := range []string{"CREATE TABLE %s (id int, line varchar(100))", "CREATE INDEX %s_id ON %[1]s (id)"} {
		if _, err := db.Exec(fmt.Sprintf(statement, table)); err != nil {
			t.Fatal(err)
		}
	}
	l := harness.NewLogAgent(t, harness.Choices(t, 1900), harness.LogAgentSettings{Channel: channel, Sinks: 1})
	for _, line := range []string{
		"type = org.keedio.flume.source.SQLSource", "hibernate.connection.url = " + p.Values["url"], "hibernate.connection.user = " + p.Values["user"],
		"hibernate.connection.password = " + p.Values["password"], "table = " + table, "columns.to.select = line", "enclose.by.quotes = false",
		"status.file.path = " + l.Dir, "status.file.name = status", "run.query.delay = 20", "commit.delay = 0", "max.rows = 20", "batch.size = 4", setting,
	} {
		l.Configure("a1.sources.r1." + line)
	}
	// Small queries and batches keep the agent busy, so that the kills meet rows on their way.
	for range 10 {
		insertLines(l, db, table, 3000)
		l.RunAndKill()
	}
	n := l.Start()
	n.MustBeReady()
	p.Kill(t, "db")
	n.UntilReason("503", "source/r1", "cannot connect")
	p.Restart(t, "db")
	harness.Until(t, "the database is back", func() bool { _, err := db.Exec("SELECT 1"); return err == nil })
	n.UntilReady()
	insertLines(l, db, table, 300)
	l.MustBeWhole(l.Finish(n))
	if strings.Contains(harness.LastLines(n.Stderr, 100_000), p.Values["password"]) {
		t.Error("the log shows the password")
	}
}
