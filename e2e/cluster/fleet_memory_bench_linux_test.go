package cluster

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/journaltest"
)

// This is a benchmark: -v prints the figures of docs/benchmarks.md.
func TestMemoryOfAnEdgeAgentAtAHundredLinesASecond(t *testing.T) {
	duration, _ := time.ParseDuration(os.Getenv("SLUICE_EDGE_TIME"))
	if duration <= 0 {
		t.Skip("skipped: a benchmark; set SLUICE_EDGE_TIME to a time such as 15m")
	}
	journal := journaltest.New(t)
	f := newEdgeFleet(t, 1, "127.0.0.1")
	tailing := f.host("taildir", "--label", "role=web").start()
	following := f.host("journald", "--label", "role=journal", "--allow-read", journal.Dir).start()
	f.awaitConnected(2)
	f.run(0, "", "deploy", f.topology("agents:\n", `agents:
  journal:
    placement: hosts role=journal
    sources:
      log: {type: journald, directory: "`+journal.Dir+`", channels: [disk]}
    channels:
      disk: {type: file}
    sinks:
      out: {type: kafka, channel: disk, kafka: {bootstrap.servers: "this-node:9092", topic: lines}}
`))

	const (
		tick         = 100 * time.Millisecond
		linesPerTick = 10
		startTime    = 10 * time.Second
	)
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for i := range duration / tick {
		<-ticker.C
		if i*tick == startTime {
			logMemory(f, "in the first "+startTime.String())
		}
		tailing.write(linesPerTick)
		var entries [][]string
		for range linesPerTick {
			entries = append(entries, journaltest.ServiceEntry(fmt.Sprint(following.name, " ", following.written)))
			following.written++
		}
		journal.Write(entries...)
	}
	if duplicates := f.awaitLines(); duplicates != 0 {
		t.Errorf("%d lines are in the topic twice", duplicates)
	}
	logMemory(f, "from then until "+duration.String())
}

// logMemory tells the hosts' peaks since the last call.
func logMemory(f *edgeFleet, when string) {
	for _, h := range f.hosts {
		process := &harness.BenchNode{B: f.T, PID: h.Cmd.Process.Pid}
		var peakKiB float64
		process.Proc("status", "VmHWM:", &peakKiB)
		f.T.Logf("%s, %s: peak %.1f MiB resident; now %.1f MiB, %.0f kB of it anonymous; %.1f s of CPU time so far",
			h.name, when, peakKiB/1024, process.ResidentMiB(), process.AnonymousKB(), process.CPUSeconds())
		const resetPeak = "5"
		process.Must(os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", process.PID), []byte(resetPeak), 0))
	}
}
