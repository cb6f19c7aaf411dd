package daemon

import (
	"runtime/debug"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/faults/process"
)

// This is the only code in sluice that acts before main. The child process that checks
// a store after a crash is the embedding program itself, and must end before that
// program's own code runs. In every other process this only sets a flag.
var _ = enableStoreCheck()

func enableStoreCheck() bool {
	if info, ok := debug.ReadBuildInfo(); ok && !isExecutable(info) {
		return false
	}
	persistence.MaybeStoreCheck()
	process.Intercept() // likewise for the runs that kill-node and pause-node start
	return true
}

// isExecutable is false for a plugin or a C library. There os.Executable is the host
// program, which would run as usual instead of checking the store.
func isExecutable(info *debug.BuildInfo) bool {
	for _, s := range info.Settings {
		if s.Key == "-buildmode" {
			return s.Value == "exe" || s.Value == "pie"
		}
	}
	return true
}
