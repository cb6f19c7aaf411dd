package cluster

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/journaltest"
)

// This is a benchmark: -v prints the figures of docs/benchmarks.md.
func TestRateOfTheJournaldSourceBesideJournalctl(t *testing.T) {
	entries, _ := strconv.Atoi(os.Getenv("SLUICE_JOURNAL_ENTRIES"))
	if entries <= 0 {
		t.Skip("skipped: a benchmark; set SLUICE_JOURNAL_ENTRIES to a number such as 500000")
	}
	journal := journaltest.New(t)
	var chunk bytes.Buffer
	for i := 1; i <= entries; i++ {
		message := fmt.Sprintf(`203.0.113.%d - - "GET /orders/%d HTTP/1.1" 200 %d "-" "Mozilla/5.0 (X11; Linux x86_64)"`, i%250, i, i%9000)
		chunk.Write(journal.Entry(journaltest.ServiceEntry(message)...))
		if i%50_000 == 0 || i == entries {
			harness.Must(t, journal.Import(&chunk))
		}
	}

	const rounds = 3
	ratios := map[string][]float64{}
	for range rounds {
		agent, cpu := timeJournaldSource(t, journal.Dir, entries)
		t.Logf("the source: %.0f entries/s; %.1f µs of the agent's CPU time for each", float64(entries)/agent.Seconds(), cpu/float64(entries)*1e6)
		for _, format := range []string{"export", "json"} {
			began := time.Now()
			harness.Must(t, exec.Command("journalctl", "--directory", journal.Dir, "--all", "--output", format).Run()) // into /dev/null
			took := time.Since(began)
			t.Logf("journalctl --output %s: %.0f entries/s", format, float64(entries)/took.Seconds())
			ratios[format] = append(ratios[format], took.Seconds()/agent.Seconds())
		}
	}
	for format, all := range ratios {
		slices.Sort(all)
		t.Logf("the source ÷ journalctl --output %s: %.2f [%.2f-%.2f]", format, all[rounds/2], all[0], all[rounds-1])
	}
}

// timeJournaldSource returns the time from the start of an agent until it has passed all entries through a file channel.
func timeJournaldSource(t *testing.T, journal string, entries int) (took time.Duration, cpuSeconds float64) {
	dir := harness.WorkDir(t)
	conf := filepath.Join(dir, "flume.conf")
	harness.WriteFile(t, conf, `a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = journald
a.sources.r.directory = `+journal+`
a.sources.r.channels = c
a.channels.c.type = file
a.sinks.k.type = null
a.sinks.k.channel = c
`)
	began := time.Now()
	n := harness.Launch(t, dir, "-f", conf)
	defer n.Stop()
	var delivered float64
	harness.UntilStill(t, "all entries are delivered", func() (done, moved bool) {
		time.Sleep(50 * time.Millisecond)
		before := delivered
		delivered = harness.SumOfMetric(n, "sluice_ledger_events", `account="delivered"`)
		return delivered >= float64(entries), delivered > before
	})
	took = time.Since(began)
	if delivered != float64(entries) {
		t.Errorf("%.0f events were delivered, want %d", delivered, entries)
	}
	return took, (&harness.BenchNode{B: t, PID: n.Cmd.Process.Pid}).CPUSeconds()
}
