// Package tuning fits the Go runtime to a node: its memory follows the load, and background
// work does not hold up acknowledgements. These are settings of the whole process, so they
// are the program's and not those of a node that is embedded.
package tuning

import (
	"os"
	"runtime"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// procsMin is the least GOMAXPROCS of a broker. Go lets a goroutine run for 10 ms, and Badger
// compacts with several at once: on two cores each step of a produce waited for one of them.
// With more threads than cores the kernel decides, and it prefers those that have slept.
const procsMin = 4

// Broker tunes a process that serves Kafka clients. GOGC and GOMAXPROCS in the environment win.
func Broker() {
	if os.Getenv("GOMAXPROCS") == "" && runtime.NumCPU() < procsMin {
		runtime.GOMAXPROCS(procsMin)
	}
	coarsenTimers()
	manageHeap(&pacer{most: 200})
}

// Agent tunes a process that runs one Flume agent. Most of its heap is buffers without
// pointers: to collect early costs next to nothing and saves a third of the memory.
func Agent() {
	coarsenTimers()
	manageHeap(&pacer{most: 50, frugal: true})
}

func manageHeap(p *pacer) {
	if os.Getenv("GOGC") == "" {
		pace(p)
	}
	go release(func() int64 {
		segment.ReleaseIdleStages()
		return record.SweepIdleBuffers()
	})
}
