package sql_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/filetest"
	"github.com/sluicehq/sluice/actors/source/internal/sql"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

// threeCounted is what a source with fakeSettings stores when it has counted three rows.
func threeCounted() map[string][]api.Checkpoint {
	const stream = "4504d84d0d0e63a7/00000000000000000000"
	return map[string][]api.Checkpoint{stream: {{Stream: stream, Pos: 3, Data: []byte(`{"start":{"rows":0}}`)}}}
}

func (r trial) wantProblem(t *testing.T, text string) {
	t.Helper()
	if !strings.Contains(r.problem, text) || r.Len() > 0 {
		t.Errorf("got the rows %q and the problem %q, want none and %q", r.lines(), r.problem, text)
	}
}

func TestATableAloneIsReadByItsPrimaryKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tb := &table{serial: true}
		tb.add(1, 2, 3)
		first := tb.run(t, fakeSettings, nil)
		first.want(t, "0 1 2 |")
		tb.purge(2)
		tb.add(4, 5)
		tb.run(t, fakeSettings, first.stored()).want(t, "3 4 |")
		tb.run(t, with(fakeSettings, "incremental.column.name", "id"), first.stored()).want(t, "3 4 |")
	})
}

func TestACountBecomesAKeyBeforeAnyNewRowComes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "s"), []byte(`{"LastIndex":"3","Table":"t"}`), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			settings map[string]string
			stored   map[string][]api.Checkpoint
		}{
			{fakeSettings, threeCounted()},
			{with(fakeSettings, "incremental.column.name", "id"), threeCounted()},
			{with(fakeSettings, "status.file.path", dir, "status.file.name", "s"), nil},
			{with(fakeSettings, "start.from", "3"), nil},
		} {
			tb := &table{serial: true}
			tb.add(1, 5, 9)
			idle := tb.run(t, c.settings, c.stored)
			idle.want(t, "")
			tb.purge(5)
			tb.add(10, 11)
			tb.run(t, c.settings, idle.stored()).want(t, "3 4 |")
		}
	})
}

func TestACountIsRefusedAfterADelete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tb := &table{serial: true}
		tb.add(1, 2, 3)
		tb.purge(1)
		tb.run(t, fakeSettings, threeCounted()).wantProblem(t, "start.from to the key of the last row delivered")
		tb.add(4, 5)
		tb.run(t, fakeSettings, threeCounted()).wantProblem(t, "(4 if none was deleted")
		tb.run(t, with(fakeSettings, "incremental.column.name", "`id`", "start.from", "3"), threeCounted()).want(t, "3 4 |")
	})
}

func TestACountGoesOnUnderAColumnThatIsNamedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tb := new(table)
		tb.add(10, 20, 30, 40)
		tb.run(t, with(fakeSettings, "incremental.column.name", "id"), threeCounted()).want(t, "3 |")
	})
}

func TestSeveralPrimariesAreRefusedUnlessAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tb := &table{serial: true, skip: 1}
		tb.add(1)
		for _, settings := range []map[string]string{fakeSettings, with(fakeSettings, "custom.query", "select * from t where id > $@$")} {
			tb.run(t, settings, nil).wantProblem(t, "auto_increment_increment is 2")
			tb.run(t, with(settings, "check.sequence", "false"), nil).want(t, "0 |")
		}
	})
}

func TestKeysThatBeginAgainStopTheSource(t *testing.T) {
	for next, reset := range map[int]bool{1: true, 4: false} {
		synctest.Test(t, func(t *testing.T) {
			tb, out := &table{serial: true}, new(sourcetest.Out)
			tb.add(1, 2, 3)
			src := tb.serve(sourcetest.New(t, sql.New, "sql", with(fakeSettings, "run.query.delay", "1000"), sourcetest.Env(t)))
			sourcetest.Start(t, src, out)
			for _, change := range []func(){func() { tb.purge(3) }, func() { tb.add(next) }, func() { tb.add(5) }, func() {}} {
				time.Sleep(time.Minute)
				change()
			}
			p := src.(api.ProblemReporter).Problem()
			if stopped := p != nil && strings.Contains(p.Reason, "begun again"); stopped != reset || (out.Len() == 5) == reset {
				t.Errorf("with %d after 3: got %d rows and the problem %v", next, out.Len(), p)
			}
		})
	}
}

// read runs a source until it has emitted these bodies, and returns its checkpoints.
func (d *database) read(t *testing.T, env api.Env, pairs []string, want ...string) map[string][]api.Checkpoint {
	t.Helper()
	out := new(sourcetest.Out)
	run := sourcetest.Start(t, sourcetest.New(t, sql.New, "sql", with(d.settings, pairs...), env), out)
	out.WaitRecords(t, len(want))
	run.Stop()
	if got := out.Bodies(); !slices.Equal(got, want) {
		t.Errorf("%q: got %q, want %q", pairs, got, want)
	}
	return out.Checkpoints(len(out.Batches()))
}

func (d *database) wantRefusal(t *testing.T, env api.Env, pairs []string, want string) {
	t.Helper()
	err := sourcetest.New(t, sql.New, "sql", with(d.settings, pairs...), env).(api.Verifier).Verify(t.Context())
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%q: got %v, want %q", pairs, err, want)
	}
}

var tableAlone = []string{"table", "t", "columns.to.select", "v"}

func (d *database) primaryKeys(t *testing.T) {
	for _, key := range []string{
		"id serial PRIMARY KEY",
		d.pick(`"Order Id" int GENERATED ALWAYS AS IDENTITY PRIMARY KEY`, "`Order Id` int AUTO_INCREMENT PRIMARY KEY"),
		"id serial, day int DEFAULT 1, PRIMARY KEY (id, day)",
	} {
		d.create(t, "v text, "+key, "('a', DEFAULT"+strings.Repeat(", DEFAULT", strings.Count(key, "day int"))+")")
		d.exec(t, "INSERT INTO t (v) VALUES ('b'), ('c')")
		env := sourcetest.Env(t)
		env.Checkpoints = d.read(t, env, tableAlone, "a", "b", "c")
		d.exec(t, "DELETE FROM t WHERE v <> 'a'")
		d.wantRefusal(t, env, tableAlone, "")
		d.exec(t, "INSERT INTO t (v) VALUES ('d')")
		env.Checkpoints = d.read(t, env, tableAlone, "d")

		d.exec(t, "TRUNCATE t"+d.pick(" RESTART IDENTITY", "")+"; INSERT INTO t (v) VALUES ('e')")
		d.wantRefusal(t, env, tableAlone, "begun again")
		filetest.Rewind(t, sourcetest.New(t, sql.New, "sql", with(d.settings, tableAlone...), env), env.Checkpoints, rewind.Request{}, 1)
		d.read(t, env, tableAlone, "e")
	}
	for _, key := range []string{"id int", "id int PRIMARY KEY", "id varchar(9) PRIMARY KEY"} {
		d.create(t, "v text, "+key, "('a', '1')")
		d.wantRefusal(t, sourcetest.Env(t), tableAlone, "set incremental.column.name")
	}
}

func (d *database) sequences(t *testing.T) {
	if d.Name != "postgres" {
		t.Skip("auto_increment_increment is the server's, and needs SUPER")
	}
	d.create(t, "v text, id serial PRIMARY KEY, at timestamptz DEFAULT now()", "('a')")
	d.exec(t, "CREATE VIEW w AS SELECT * FROM t")
	defer d.exec(t, "DROP VIEW w")
	for options, want := range map[string]string{
		"CACHE 20 INCREMENT 1 NO CYCLE": "ALTER SEQUENCE t_id_seq CACHE 1",
		"CACHE 1 INCREMENT 50 NO CYCLE": "INCREMENT 50",
		"CACHE 1 INCREMENT 1 CYCLE":     "cycles",
		"CACHE 1 INCREMENT 1 NO CYCLE":  "",
	} {
		d.exec(t, "ALTER SEQUENCE t_id_seq "+options)
		for _, pairs := range [][]string{
			tableAlone,
			{"table", "w", "incremental.column.name", "id"},
			{"custom.query", "SELECT id AS n, v FROM t WHERE t.id > $@$"},
		} {
			d.wantRefusal(t, sourcetest.Env(t), pairs, want)
			d.wantRefusal(t, sourcetest.Env(t), append(pairs, "check.sequence", "false"), "")
		}
		d.wantRefusal(t, sourcetest.Env(t), []string{"table", "t", "incremental.column.name", "at"}, "")
	}
}

func (d *database) counts(t *testing.T) {
	d.create(t, "v text, id serial PRIMARY KEY", "('a', 1), ('b', 5), ('c', 9)")
	env := sourcetest.Env(t)
	env.Checkpoints = d.read(t, env, append(tableAlone, "count.rows", "true"), "a", "b", "c")
	d.exec(t, "INSERT INTO t VALUES ('d', 10)")
	d.read(t, env, tableAlone, "d")
	d.exec(t, "DELETE FROM t WHERE id = 1")
	d.wantRefusal(t, env, tableAlone, "may have been deleted")
}
