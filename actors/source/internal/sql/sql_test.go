package sql_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/sql"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const fakeURL = "jdbc:mysql://127.0.0.1:1/shop"

func with(settings map[string]string, pairs ...string) map[string]string {
	settings = maps.Clone(settings)
	for i := 0; i < len(pairs); i += 2 {
		settings[pairs[i]] = pairs[i+1]
	}
	return settings
}

var fakeSettings = map[string]string{
	"hibernate.connection.url": fakeURL, "hibernate.connection.user": "u", "table": "t",
	"enclose.by.quotes": "false", "batch.size": "10", "max.rows": "64", "run.query.delay": "0", "commit.delay": "0",
}

func TestSQLKeepsWhatEverySourcePromises(t *testing.T) {
	tier.Medium(t)
	var tb *table
	builtIn, _ := kinds.Lookup(kinds.Source, "sql")
	kind := *builtIn
	kind.Factory = func(s topologies.Settings, env api.Env) (api.Source, error) {
		src, err := sql.New(s, env)
		return tb.serve(src), err
	}
	sourcetest.Run(t, sourcetest.Subject{
		Kind: "sql", Custom: &kind, Replays: true,
		Place: func(*testing.T) sourcetest.Place {
			tb = new(table)
			return sourcetest.Place{
				Settings: with(fakeSettings, "incremental.column.name", "id"),
				Feed: func(_ context.Context, _ api.Source, first, n int) error {
					for i := first; i < first+n; i++ {
						tb.add(3 * i)
					}
					return nil
				},
			}
		},
	})
}

// trial is one run of a source in a synctest bubble, until it has nothing more to read.
type trial struct {
	*sourcetest.Out
	problem string
	err     error
}

func (tb *table) run(t *testing.T, settings map[string]string, stored map[string][]api.Checkpoint) trial {
	env := sourcetest.Env(t)
	env.Checkpoints = stored
	return tb.runIn(t, settings, env)
}

func (tb *table) runIn(t *testing.T, settings map[string]string, env api.Env) trial {
	r := trial{Out: new(sourcetest.Out)}
	src := tb.serve(sourcetest.New(t, sql.New, "org.keedio.flume.source.SQLSource", settings, env))
	ctx, cancel := context.WithCancel(t.Context())
	go func() { r.err = src.Run(ctx, r.Out) }()
	synctest.Wait()
	if p := src.(api.ProblemReporter).Problem(); p != nil {
		r.problem = p.Reason
	}
	cancel()
	synctest.Wait()
	r.Settle(src, -1) // as when a memory channel drains after the source has stopped
	return r
}

// lines are the rows' numbers in the table, with a bar after each batch.
func (r trial) lines() string {
	var b strings.Builder
	for _, batch := range r.Batches() {
		for _, record := range batch.Records {
			var n int
			_, _ = fmt.Sscanf(strings.Replace(record.Body, "record ", "1", 1), "%d", &n)
			fmt.Fprint(&b, n-1_000_000, " ")
		}
		if len(batch.Records) > 0 {
			b.WriteString("| ")
		}
	}
	return strings.TrimSpace(b.String())
}

func (r trial) stored() map[string][]api.Checkpoint { return r.Checkpoints(len(r.Batches())) }

func (r trial) want(t *testing.T, lines string) {
	t.Helper()
	if got := r.lines(); got != lines || r.err != nil || r.problem != "" {
		t.Errorf("got %q (%v %s), want %q", got, r.err, r.problem, lines)
	}
}

func TestSQLFindsTheNextRows(t *testing.T) {
	const query = "select line, id from t where id > $@$"
	for name, c := range map[string]struct {
		ids           []int
		pairs         []string
		want, problem string
	}{
		"by offset":               {ids: []int{5, 1, 9}, pairs: []string{"count.rows", "true", "incremental.value", "1"}, want: "1 2 |"},
		"from a value":            {ids: []int{1, 5, 9}, pairs: []string{"incremental.column.name", "id", "start.from", "4"}, want: "1 2 |"},
		"equal keys are together": {ids: []int{1, 2, 2, 2, 2, 2, 3, 4, 4}, pairs: []string{"custom.query", query, "max.rows", "3", "batch.size", "2"}, want: "0 | 1 2 3 4 5 | 6 | 7 8 |"},
		">= repeats nothing":      {ids: []int{0, 1, 2, 3}, pairs: []string{"custom.query", "select * from t where t.id >= $@$", "max.rows", "2"}, want: "0 | 1 2 | 3 |"},
		"own LIMIT":               {ids: []int{1, 1, 1, 2, 2, 3}, pairs: []string{"custom.query", query + " limit 2"}, want: "0 1 2 | 3 4 5 |"},
		"by count":                {ids: []int{1, 2, 3}, pairs: []string{"custom.query", query, "custom.query.position", "count", "max.rows", "2"}, want: "0 1 | 2 |"},
		"max.bytes":               {ids: []int{1, 2, 3}, pairs: []string{"count.rows", "true", "max.bytes", "100"}, want: "0 1 | 2 |"},
		"a row above max.bytes":   {ids: []int{1}, pairs: []string{"count.rows", "true", "max.bytes", "10"}, problem: "exceed max.bytes"},
		"no key to follow":        {ids: []int{1}, problem: "set incremental.column.name"},
		"OFFSET, asked for":       {ids: []int{1, 2}, pairs: []string{"custom.query", "select * from t limit 1 offset $@$", "count.rows", "true", "start.from", "1"}, want: "1 |"},
		"out of order":            {ids: []int{2, 10, 9}, pairs: []string{"custom.query", query + " order by line"}, problem: `"id" falls from 10 to 9`},
		"text in place of an id":  {ids: []int{1}, pairs: []string{"custom.query", "select * from t where (id) > $@$"}, problem: "is not a number"},
		"no such column":          {pairs: []string{"custom.query", query, "incremental.column.name", "t.n"}, problem: `no column "n"`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tb := new(table)
				tb.add(c.ids...)
				r := tb.run(t, with(fakeSettings, c.pairs...), nil)
				if r.lines() != c.want || !strings.Contains(r.problem, c.problem) || c.problem == "" && r.problem != "" {
					t.Errorf("got %q and the problem %q, want %q and %q", r.lines(), r.problem, c.want, c.problem)
				}
			})
		})
	}
}

func TestSQLShowsAnOutageAndRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tb, out, env := &table{down: true, serial: true}, new(sourcetest.Out), sourcetest.Env(t)
		tb.add(1, 2)
		src := tb.serve(sourcetest.New(t, sql.New, "sql", with(fakeSettings, "run.query.delay", "1000"), env))
		sourcetest.Start(t, src, out)
		time.Sleep(time.Minute)
		p := src.(api.ProblemReporter).Problem()
		if tries := env.Counters.EventReadFail.Load(); p == nil || !strings.HasPrefix(p.Reason, "127.0.0.1:1/shop: connection reset; ") || tries != 8 {
			t.Fatalf("after %d tries the problem is %v", tries, p)
		}
		tb.setDown(false)
		time.Sleep(30 * time.Second)
		if p := src.(api.ProblemReporter).Problem(); p != nil || out.Len() != 2 {
			t.Errorf("got %d rows and the problem %v", out.Len(), p)
		}
	})
}

func TestSQLSharesTheStatusFileWithThePlugin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, tb, writes := filepath.Join(t.TempDir(), "status"), new(table), int64(0)
		settings := with(fakeSettings, "status.file.path", filepath.Dir(path), "status.file.name", "status", "incremental.column.name", "id")
		write := func(text string) {
			writes++
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil || os.Chtimes(path, time.Time{}, time.Unix(writes, 0)) != nil {
				t.Fatal(err)
			}
		}
		read := func() string {
			text, _ := os.ReadFile(path)
			return string(text)
		}
		tb.add(10, 20, 30, 40)
		byPlugin := `{"SourceName":"r1","URL":"jdbc:mysql:\/\/127.0.0.1:1\/shop?x=1","LastIndex":"2","ColumnsToSelect":"*","Table":"t"}`
		write(byPlugin)
		first := tb.run(t, settings, nil)
		first.want(t, "2 3 |")
		var st map[string]any
		if err := json.Unmarshal([]byte(read()), &st); err != nil || st["LastIndex"] != "4" || st["URL"] != fakeURL || st["SourceName"] != "r1" || st["Table"] != "t" || st["ColumnsToSelect"] != "*" {
			t.Fatalf("the plugin would not continue from %s", read())
		}
		bySluice := read()

		tb.add(50, 60)
		writes = 0
		write(byPlugin) // a crash came before the file was replaced
		second := tb.run(t, settings, first.stored())
		second.want(t, "4 5 |")

		write(bySluice) // the file is behind the checkpoint
		tb.run(t, settings, second.stored()).want(t, "")
		if !strings.Contains(read(), `"LastIndex":"6"`) {
			t.Errorf("the file has not caught up: %s", read())
		}

		write(bySluice) // the data directory is new
		tb.run(t, settings, nil).want(t, "4 5 |")

		write(strings.Replace(bySluice, `"LastIndex":"4"`, `"LastIndex":1`, 1)) // somebody has moved it
		moved := tb.run(t, settings, second.stored())
		moved.want(t, "1 2 3 4 5 |")
		if at := moved.Batches()[0].At; !at.Gone || second.stored()[at.Stream] == nil {
			t.Errorf("the old checkpoint is kept: %+v", at)
		}

		write(fakeURL + " t 5 \n")
		tb.run(t, settings, nil).want(t, "5 |")
		write(fakeURL + " t id 40 \n")
		tb.run(t, settings, nil).want(t, "4 5 |")

		write(`{"SourceName":"r1","UR`)
		if r := tb.run(t, settings, nil); r.err == nil || !strings.Contains(r.err.Error(), "is damaged") || r.Len() > 0 {
			t.Errorf("a damaged file: %d rows, %v", r.Len(), r.err)
		}
		tb.run(t, settings, second.stored()).want(t, "")

		time.Sleep(time.Second)
		write(strings.Replace(byPlugin, `"t"`, `"other"`, 1))
		tb.run(t, settings, nil).want(t, "0 1 2 3 4 5 |")
		if backups, _ := filepath.Glob(path + ".bak.*"); len(backups) != 2 {
			t.Errorf("the files that were not used are kept as %v", backups)
		}

		tb.run(t, with(settings, "hibernate.connection.url", fakeURL+"?password=hunter2", "table", "u"), nil)
		if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
			t.Errorf("a file with a password: %v, %v", info, err)
		}
	})
}

// A later release that names the stream otherwise would read every row again.
func TestSQLContinuesFromACheckpointAsFirstStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tb := new(table)
		tb.add(10, 20, 30)
		for _, c := range []struct{ name, value, identity, data string }{
			{"count.rows", "true", "4504d84d0d0e63a7", `{"start":{"rows":1}}`},
			{"incremental.column.name", "id", "ae92dfd5ad981fcc", `{"start":{"rows":0},"last":"20"}`},
			{"custom.query", "select * from t where id > $@$", "eabb7dbe7ad773bf", `{"start":{"rows":0,"value":"10"},"last":"20"}`},
		} {
			stream := c.identity + "/00000000000000000000"
			tb.run(t, with(fakeSettings, c.name, c.value), map[string][]api.Checkpoint{stream: {{Stream: stream, Pos: 1, Data: []byte(c.data)}}}).want(t, "2 |")
		}
	})
}
