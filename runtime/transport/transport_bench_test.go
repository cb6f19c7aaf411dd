package transport_test

import (
	"errors"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/nats-io/nats.go"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/transport"
)

func overEach(b *testing.B, run func(b *testing.B, w world)) {
	b.Run("memory", func(b *testing.B) { run(b, memoryWorld{transport.NewMemory()}) })
	b.Run("embedded", func(b *testing.B) { run(b, &embeddedWorld{}) })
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

// Batches of 256 KiB with 4 MiB in flight, as between a leader and a follower. The CPU time is that of both ends.
func BenchmarkBulk(b *testing.B) {
	const size, flight = 256 << 10, 4 << 20
	batch, arrived := make([]byte, size), make(chan struct{}, flight/size)
	measure := func(b *testing.B, send func()) {
		b.SetBytes(size)
		b.ReportAllocs()
		cpu, n := cpuTime(), 0
		for b.Loop() {
			if n >= flight/size {
				want(b, arrived, "a batch")
			}
			send()
			n++
		}
		for range min(n, flight/size) {
			want(b, arrived, "a batch")
		}
		b.ReportMetric((cpuTime()-cpu).Seconds()/(float64(n)*size/1e9), "CPU-s/GB")
	}
	over := func(b *testing.B, w world, copies bool) {
		x, y := pair(b, w)
		if _, direct := w.(*embeddedWorld); direct {
			until(b, "there is a direct connection", func() bool { return lined(x) })
		}
		room := make(chan struct{}, 1024)
		x.Deliver(func(uint64, replica.Lane, []byte) {}, func(uint64) { room <- struct{}{} })
		y.Deliver(func(_ uint64, _ replica.Lane, frame []byte) {
			if !copies {
				record.PutBuffer(frame)
			}
			arrived <- struct{}{}
		}, nil)
		measure(b, func() {
			frame := wirebuf.Vector{Own: record.GetBuffer(100)[:100]}
			if frame.Splice(batch); copies {
				frame.Flatten()
			}
			for !x.SendVector(2, replica.Bulk, frame) {
				want(b, room, "room in the window")
			}
		})
	}
	b.Run("route", func(b *testing.B) { over(b, &routedWorld{}, true) })
	b.Run("external", func(b *testing.B) { over(b, &externalWorld{url: natsServer(b, nil).ClientURL()}, true) })
	b.Run("direct with copies", func(b *testing.B) { over(b, &embeddedWorld{}, true) })
	b.Run("direct", func(b *testing.B) { over(b, &embeddedWorld{}, false) })
	b.Run("client of the receiver's server", func(b *testing.B) {
		s := natsServer(b, nil)
		sender, senderErr := nats.Connect(s.ClientURL())
		receiver, receiverErr := nats.Connect("", nats.InProcessServer(s))
		_, err := receiver.Subscribe("bulk", func(*nats.Msg) { arrived <- struct{}{} })
		if err = errors.Join(senderErr, receiverErr, err, receiver.Flush()); err != nil {
			b.Fatal(err)
		}
		defer sender.Close()
		defer receiver.Close()
		measure(b, func() {
			if err := sender.Publish("bulk", batch); err != nil {
				b.Fatal(err)
			}
		})
	})
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
