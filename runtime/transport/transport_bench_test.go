package transport_test

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/ask"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/runtime/transport"
)

func overEach(b *testing.B, run func(b *testing.B, w world)) {
	b.Run("memory", func(b *testing.B) { run(b, memoryWorld{transport.NewMemory()}) })
	b.Run("embedded", func(b *testing.B) { run(b, &embeddedWorld{}) })
	b.Run("direct", func(b *testing.B) { run(b, &directWorld{}) })
	b.Run("external", func(b *testing.B) { run(b, &externalWorld{url: natsServer(b, nil).ClientURL()}) })
}

// A question to an actor of another node and its answer, one at a time.
func BenchmarkRemoteAsk(b *testing.B) {
	overEach(b, func(b *testing.B, w world) {
		x, y := pair(b, w)
		y.spawn(b, "echo", echo)
		asker := ask.NewAsker(x.system)
		defer asker.Close()
		pid, q := actor.NewPID("2", "echo"), question(make([]byte, 100))
		took := make([]time.Duration, 0, b.N)
		b.ReportAllocs()
		for b.Loop() {
			start := time.Now()
			if _, err := ask.One[transport.Probe](b.Context(), asker, pid, q); err != nil {
				b.Fatal(err)
			}
			took = append(took, time.Since(start))
		}
		slices.Sort(took)
		b.ReportMetric(float64(took[len(took)/2].Microseconds()), "µs-p50")
		b.ReportMetric(float64(took[len(took)*99/100].Microseconds()), "µs-p99")
	})
}

// Frames of 256 KiB with 4 MiB on their way, each answered by a small one, as
// between a leader and a follower.
func BenchmarkBulk(b *testing.B) {
	overEach(b, func(b *testing.B, w world) {
		const size, flight = 256 << 10, 4 << 20
		x, y := pair(b, w)
		answers := make(chan struct{}, flight/size)
		y.Deliver(func(uint64, replica.Lane, []byte) { y.Send(1, replica.Control, make([]byte, 20, 100)) }, nil)
		x.Deliver(func(uint64, replica.Lane, []byte) { answers <- struct{}{} }, nil)
		b.SetBytes(size)
		b.ReportAllocs()
		cpu, n := cpuTime(), 0
		for b.Loop() {
			if n >= flight/size {
				want(b, answers, "an answer")
			}
			x.Send(2, replica.Bulk, make([]byte, size, size+100))
			n++
		}
		for range min(n, flight/size) {
			want(b, answers, "an answer")
		}
		b.ReportMetric((cpuTime()-cpu).Seconds()/(float64(n)*size/1e9), "CPU-s/GB")
	})
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
