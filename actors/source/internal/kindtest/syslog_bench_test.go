package kindtest_test

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
)

// Workload c: four connections that write 64 KiB at a time.
func BenchmarkSyslogTCP(b *testing.B) {
	var chunk strings.Builder
	lines := 0
	for chunk.Len() < 64<<10 {
		fmt.Fprintf(&chunk, "<134>1 2026-11-22T12:00:00.%03dZ web07 %s\n", lines%1000, kindtest.BodyOf(lines))
		lines++
	}
	const clients = 4
	src := sourcetest.New(b, builtIn.New, "syslogtcp", kindtest.Settings(), sourcetest.Env(b))
	out := &kindtest.Tally{Reached: make(chan struct{}), Goal: int64(clients * b.N * lines)}
	run := sourcetest.Start(b, src, out)
	b.ReportAllocs()
	b.SetBytes(int64(clients * chunk.Len()))
	b.ResetTimer()
	for range clients {
		conn := kindtest.Dial(b, src)
		go func() {
			for range b.N {
				if _, err := io.WriteString(conn, chunk.String()); err != nil {
					b.Error(err)
					return
				}
			}
		}()
	}
	<-out.Reached
	b.StopTimer()
	b.ReportMetric(float64(out.Goal)/b.Elapsed().Seconds(), "records/s")
	run.Stop()
}
