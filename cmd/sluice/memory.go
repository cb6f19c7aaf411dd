package main

import (
	"os"
	"runtime/debug"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/config"
)

// limitMemory fits the Go runtime to the node's memory, and returns m with its
// defaults. These are settings of the process, so the node leaves them to its
// program.
func limitMemory(m config.Memory) config.Memory {
	m = m.WithDefaults()
	record.LimitIdleBuffers(m.Budget / 4)
	if m.Limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		// The rest is for what Go does not count: mapped files, sockets, page cache.
		debug.SetMemoryLimit(m.Limit / 4 * 3)
	}
	return m
}
