// Package kindtest holds the helpers that the tests of several kinds share. The
// suite that every kind must pass is in sourcetest. Tests that make their source through the
// table of kinds and need nothing more of it lie here, because each such test binary links every kind.
package kindtest

import (
	"os"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// FixedTime is now, to the tests.
var FixedTime = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// NewSource makes a source that may be refused.
func NewSource(factory api.Factory, kind string, settings map[string]string, env api.Env) (api.Source, error) {
	return factory(topologies.SettingsOf(kinds.Source, kind, settings).WithCompat(env.Compat), env)
}

// SetTime makes a file a number of days older than now is to the tests.
func SetTime(t *testing.T, path string, day int) {
	t.Helper()
	at := FixedTime.AddDate(0, 0, day)
	if err := os.Chtimes(path, at, at); err != nil {
		t.Fatal(err)
	}
}
