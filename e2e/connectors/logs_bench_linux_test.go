package connectors

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/load/freeport"
)

// newAccessLog writes nginx's combined format: 100 requests a second, with random addresses, ids and sizes.
func newAccessLog(b *testing.B, lines int) storeInput {
	in := storeInput{path: filepath.Join(b.TempDir(), "access.log"), lines: lines}
	f, err := os.Create(in.path)
	harness.Must(b, err)
	w, rnd := bufio.NewWriterSize(f, 1<<20), rand.New(rand.NewPCG(42, 0))
	for i := range lines {
		at := time.Unix(1_769_860_800+int64(i/100), 0).UTC().Format("02/Jan/2006:15:04:05 -0700")
		n, _ := fmt.Fprintf(w, `10.%d.%d.%d - - [%s] "GET /items/%d?session=%016x HTTP/1.1" %d %d "https://shop.example.com/search?page=%d" `+
			`"Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/%d.0.0.0 Safari/537.36"`+"\n",
			rnd.IntN(4), rnd.IntN(256), rnd.IntN(256), at, rnd.IntN(100_000), rnd.Uint64(), []int{200, 200, 200, 304, 404}[rnd.IntN(5)],
			rnd.IntN(50_000), rnd.IntN(50), 100+rnd.IntN(40))
		in.bytes += int64(n)
	}
	harness.Must(b, w.Flush())
	harness.Must(b, f.Sync())
	harness.Must(b, f.Close())
	return in
}

// BenchmarkNginxToParquet measures a whole agent, from its start until all files are published.
func BenchmarkNginxToParquet(b *testing.B) {
	in := newAccessLog(b, 3_000_000)
	for _, channel := range []string{"memory", "file"} {
		b.Run(channel, func(b *testing.B) {
			var total agentCost
			for b.Loop() {
				cost := accessLogToTable(b, in, channel)
				total = agentCost{total.seconds + cost.seconds, total.cpu + cost.cpu, max(total.peakMiB, cost.peakMiB)}
			}
			b.ReportMetric(float64(b.N*in.lines)/total.cpu, "lines/CPU-s")
			b.ReportMetric(total.peakMiB, "peak-MiB")
		})
	}
}

func accessLogToTable(b *testing.B, in storeInput, channel string) agentCost {
	lake := b.TempDir()
	dir, conf := storeConf(b, in, "file://"+lake+"/day=%Y-%m-%d", parquetSerializer, "channels.c1.type = "+channel,
		"sources.r1.interceptors = i1", "sources.r1.interceptors.i1.type = parse", "sources.r1.interceptors.i1.format = nginx",
		"sinks.k1.hdfs.rollSize = 128000000", "sinks.k1.hdfs.idleTimeout = 1")
	addr, err := freeport.Addr()
	harness.Must(b, err)
	c := harness.Command(nil, "agent", "-n", "a1", "-f", conf, "--data", dir+"/data", "--http", addr, "--memory-budget", "256MiB")
	return measureAgent(b, c, func() bool {
		unfinished, _ := filepath.Glob(lake + "/*/*.tmp")
		return len(unfinished) == 0 && harness.SumOfSamples(fetchText("http://"+addr+"/metrics"), "sluice_sink_events_delivered_total{") >= float64(in.lines)
	})
}
