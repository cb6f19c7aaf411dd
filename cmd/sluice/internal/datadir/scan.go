package datadir

import (
	"io"
	"os"
	"runtime/debug"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/config"
)

// quietFor is how long a check or a repair runs before it shows progress.
const quietFor = 2 * time.Second

// prepareScan fits the Go runtime to the cgroup's memory, as a node does, and has o show progress
// on w until end is called.
func prepareScan(w io.Writer, o *persistence.Options) (end func()) {
	if limit := (config.Memory{}).WithDefaults().Limit; limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit / 4 * 3)
	}
	began, line := time.Now(), cli.NewByteProgress(w, "")
	o.Progress = func(step string, done, total int64) {
		if done == 0 {
			line.End()
			line = cli.NewByteProgress(w, step)
		}
		if time.Since(began) >= quietFor {
			line.Update(done, total)
		}
	}
	return func() { line.End() }
}
