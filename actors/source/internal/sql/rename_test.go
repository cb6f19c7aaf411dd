package sql_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/actors/source/internal/sql"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
)

func TestARenamedSourceKeepsItsStatusFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, tb := filepath.Join(t.TempDir(), "status"), new(table)
		settings := with(fakeSettings, "status.file.path", filepath.Dir(path), "status.file.name", "status", "incremental.column.name", "id")
		tb.add(10, 20)
		tb.run(t, settings, nil).want(t, "0 1 |")
		tb.add(30)

		env, renamed := sourcetest.Env(t), trial{Out: new(sourcetest.Out)}
		env.Name, env.StateName = "orders", env.Name
		src := tb.serve(sourcetest.New(t, sql.New, "org.keedio.flume.source.SQLSource", settings, env))
		ctx, cancel := context.WithCancel(t.Context())
		go func() { renamed.err = src.Run(ctx, renamed.Out) }()
		synctest.Wait()
		cancel()
		synctest.Wait()
		renamed.Settle(src, -1)
		renamed.want(t, "2 |")

		var status struct{ SourceName string }
		text, _ := os.ReadFile(path) // a missing file does not parse
		if err := json.Unmarshal(text, &status); err != nil || status.SourceName != env.StateName {
			t.Errorf("the status file has %s, want the source's first name, which a rollback expects", text)
		}
	})
}
