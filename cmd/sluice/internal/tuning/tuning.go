// Package tuning fits the Go runtime to a node: its memory follows the load, and background
// work does not hold up acknowledgements. These are settings of the whole process, so they
// are the program's and not those of a node that is embedded.
package tuning

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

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

// usage is what the runtime says of the heap, in bytes.
type usage struct {
	live      int64 // after the last collection
	scanned   int64 // the part of it, of stacks and of globals that can hold pointers
	resident  int64 // not returned to the system
	allocated int64 // since the start
}

func readUsage() usage {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}, {Name: "/gc/heap/allocs:bytes"},
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	return usage{live: value(0), scanned: value(1), allocated: value(2), resident: value(3) - value(4)}
}

// pace sets GOGC after every collection, to p.most at most, for the lifetime of the process.
func pace(p *pacer) {
	p.percent = p.most
	debug.SetGCPercent(p.most)
	p.arm()
}

// arm has p called after the next collection.
func (p *pacer) arm() {
	runtime.AddCleanup(new(*pacer), func(p *pacer) {
		if percent, changed := p.next(readUsage(), time.Now()); changed {
			debug.SetGCPercent(percent)
		}
		p.arm()
	}, p)
}

// release returns unused memory to the system whenever the load has dropped. It calls sweep
// at each look, to drop pooled buffers and say how many bytes they had. It never returns.
func release(sweep func() int64) {
	var r releaser
	r.released(readUsage())
	for range time.Tick(idleAfter) {
		if r.due(sweep(), readUsage()) {
			runtime.GC() // a sync.Pool lets go after two collections
			debug.FreeOSMemory()
			r.released(readUsage())
		}
	}
}
