package sql_test

import (
	"os"
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/actors/source/internal/filetest"
	"github.com/sluicehq/sluice/actors/source/internal/sql"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

func TestOnlyADeletedStatusFileStartsOver(t *testing.T) {
	filetest.NeedCreationTimes(t)
	for moved, want := range map[string]string{"/status/s": "0 1 |", "/status": ""} {
		synctest.Test(t, func(t *testing.T) {
			tb, env, root := &table{serial: true}, sourcetest.Env(t), t.TempDir()
			tb.add(10, 20)
			settings := with(fakeSettings, "status.file.path", root+"/status", "status.file.name", "s")
			env.Checkpoints = tb.runIn(t, settings, env).stored()
			if err := os.Rename(root+moved, root+"/old"); err != nil {
				t.Fatal(err)
			}
			second := tb.runIn(t, settings, env)
			second.want(t, want)
			if want != "" {
				env.Checkpoints = second.stored()
			}
			tb.runIn(t, settings, env).want(t, "")
		})
	}
}

func TestARewindHoldsAgainstTheStatusFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tb, env := new(table), sourcetest.Env(t)
		tb.add(10, 20, 30)
		settings := with(fakeSettings, "status.file.path", t.TempDir(), "status.file.name", "s", "count.rows", "true")
		env.Checkpoints = tb.runIn(t, settings, env).stored()
		filetest.Rewind(t, sourcetest.New(t, sql.New, "sql", settings, env), env.Checkpoints, rewind.Request{Value: "1"}, 2)
		tb.runIn(t, settings, env).want(t, "1 2 |")
	})
}
