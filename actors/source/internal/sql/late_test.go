package sql_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/sql"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
)

func TestSQLWaitsForARowThatCommitsAfterALaterOne(t *testing.T) {
	for _, url := range []string{fakeURL, "jdbc:postgresql://127.0.0.1:1/shop"} {
		for _, slow := range []int{1, 2} { // at the position, and after it
			synctest.Test(t, func(t *testing.T) {
				tb, r := new(table), trial{Out: new(sourcetest.Out)}
				settings := with(fakeSettings, "hibernate.connection.url", url, "incremental.column.name", "id", "run.query.delay", "1000")
				src := tb.serve(sourcetest.New(t, sql.New, "sql", settings, sourcetest.Env(t)))
				tb.add(1)
				sourcetest.Start(t, src, r.Out)
				synctest.Wait()
				commit := tb.begin(slow)
				tb.add(3)
				time.Sleep(time.Minute)
				if p := src.(api.ProblemReporter).Problem(); p == nil || !strings.Contains(p.Reason, "new rows wait for") {
					t.Errorf("%s: the problem is %v", url, p)
				}
				commit()
				time.Sleep(time.Minute)
				if got := strings.ReplaceAll(r.lines(), " |", ""); got != "0 1 2" || src.(api.ProblemReporter).Problem() != nil {
					t.Errorf("%s: got the rows %s and the problem %v", url, got, src.(api.ProblemReporter).Problem())
				}
			})
		}
	}
}

func TestSQLWaitsCommitDelayForLowerValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tb, r := new(table), trial{Out: new(sourcetest.Out)}
		tb.add(2)
		settings := with(fakeSettings, "incremental.column.name", "id", "commit.delay", "2000")
		sourcetest.Start(t, tb.serve(sourcetest.New(t, sql.New, "sql", settings, sourcetest.Env(t))), r.Out)
		time.Sleep(time.Second)
		tb.add(1, 4)
		time.Sleep(2 * time.Second)
		tb.add(3)
		time.Sleep(2 * time.Second)
		r.want(t, "1 0 | 3 2 |")
	})
}

func TestSQLReadsRowsThatComeLateAtThePosition(t *testing.T) {
	for _, pairs := range [][]string{{"incremental.column.name", "id"}, {"custom.query", "select * from t where id > $@$ limit 9"}} {
		synctest.Test(t, func(t *testing.T) {
			tb, settings := new(table), with(fakeSettings, pairs...)
			tb.add(1, 2, 2)
			first := tb.run(t, settings, nil)
			first.want(t, "0 1 2 |")
			tb.add(2, 2)
			second := tb.run(t, settings, first.stored())
			second.want(t, "3 4 |")
			tb.rows[1][1] = "updated"
			tb.add(3)
			tb.run(t, settings, second.stored()).want(t, "5 |")
		})
	}
}

func TestSQLKeepsTheCheckpointOfManyEqualValuesSmall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tb, settings := new(table), with(fakeSettings, "incremental.column.name", "id", "max.rows", "0")
		tb.add(make([]int, 5000)...)
		first := tb.run(t, settings, nil)
		if size := len(first.Batches()[0].At.Data); first.Len() != 5000 || size > 100 {
			t.Errorf("got %d rows and a checkpoint of %d bytes", first.Len(), size)
		}
		tb.run(t, settings, first.stored()).want(t, "")
		tb.add(0)
		if r := tb.run(t, settings, first.stored()); !strings.HasSuffix(r.lines(), " 5000 |") {
			t.Errorf("the late row is not among the %d", r.Len())
		}
	})
}

func TestSQLReadsFromAStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tb := &table{standby: true}
		tb.add(1)
		tb.run(t, with(fakeSettings, "hibernate.connection.url", "jdbc:postgresql://127.0.0.1:1/shop", "incremental.column.name", "id"), nil).want(t, "0 |")
	})
}

// writers has transactions commit out of order, while one stays open throughout a round.
func (d *database) writers(t *testing.T) {
	columns := d.pick("id bigserial, at timestamptz DEFAULT now()", "id serial, at datetime(6) DEFAULT now(6)")
	for _, pairs := range [][]string{
		{"table", "t", "columns.to.select", "n", "incremental.column.name", "id"},
		{"table", "t", "columns.to.select", "n", "incremental.column.name", "at"},
		{"custom.query", "SELECT n, id FROM t WHERE id > $@$ ORDER BY id LIMIT 7"},
	} {
		d.exec(t, "DROP TABLE IF EXISTS t; CREATE TABLE t (n int, "+columns+")")
		out := new(sourcetest.Out)
		run := sourcetest.Start(t, sourcetest.New(t, sql.New, "sql", with(with(d.settings, pairs...), "commit.delay", d.pick("0", "500")), sourcetest.Env(t)), out)
		const writers, each = 4, 40
		var group sync.WaitGroup
		for w := range writers {
			group.Go(func() {
				for i := range each {
					pause := fmt.Sprintf("%s(%.3f);", d.pick("SELECT pg_sleep", "DO sleep"), float64((i*7+w)%5)/200)
					if w == 0 && i == 1 {
						pause = d.pick("SELECT pg_sleep(0.5);", "DO sleep(1);")
					}
					if _, err := d.db.Exec(fmt.Sprintf("BEGIN; %s INSERT INTO t (n) VALUES (%d); %[1]s COMMIT", pause, w*each+i)); err != nil {
						t.Error(err)
					}
				}
			})
		}
		group.Wait()
		out.WaitRecords(t, writers*each)
		run.Stop()
		if got := slices.Compact(slices.Sorted(slices.Values(out.Bodies()))); len(got) != writers*each || out.Len() != len(got) {
			t.Errorf("%q: %d rows, %d of them different; want %d", pairs, out.Len(), len(got), writers*each)
		}
	}
}

// ties adds rows at the position, under queries whose limits are below their number.
func (d *database) ties(t *testing.T) {
	for _, query := range []string{
		"SELECT k, n FROM t WHERE k > '$@$' ORDER BY k LIMIT 2",
		"SELECT k, n FROM t WHERE k BETWEEN '$@$' AND '2100-01-01' LIMIT 2",
		"SELECT k, n FROM t WHERE '$@$' < k " + d.pick("FETCH FIRST ROW ONLY", "LIMIT 0, 2"),
		"SELECT * FROM (SELECT k, n FROM t WHERE k > CAST('$@$' AS date) ORDER BY k LIMIT 2) s WHERE n > 0",
		"SELECT " + d.pick("DISTINCT ON (k, n)", "DISTINCT") + " k, n FROM t WHERE k >= '$@$' ORDER BY k, n LIMIT 2",
	} {
		d.create(t, "n int, k date", "(1, '2026-01-01'), (2, '2026-01-01'), (3, '2026-01-01'), (4, '2026-01-02'), (5, '2026-01-02'), (6, '2026-01-02')")
		out := new(sourcetest.Out)
		run := sourcetest.Start(t, sourcetest.New(t, sql.New, "sql", with(d.settings, "custom.query", query, "start.from", "2000-01-01"), sourcetest.Env(t)), out)
		out.WaitRecords(t, 6)
		d.exec(t, "INSERT INTO t VALUES (7, '2026-01-02')")
		out.WaitRecords(t, 7)
		d.exec(t, "INSERT INTO t VALUES (8, '2026-01-03')")
		out.WaitRecords(t, 8)
		run.Stop()
		if got := slices.Compact(slices.Sorted(slices.Values(out.Bodies()))); len(got) != 8 || out.Len() != 8 {
			t.Errorf("%s: got %q", query, out.Bodies())
		}
	}
}
