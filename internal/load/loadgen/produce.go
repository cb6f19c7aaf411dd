package loadgen

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/load/gen"
)

// poolBytes is after how many bytes values repeat. It is more than a batch holds.
const poolBytes = 4 << 20

// Values returns the value of record i, which must not be changed.
type Values func(i int) []byte

// RandomValues do not compress.
func RandomValues(size int) Values {
	pool := make([]byte, poolBytes+size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(pool) // it never fails
	return slicesOf(pool, size)
}

// TextValues are pieces of log text.
func TextValues(size int) Values {
	var pool []byte
	for lines := gen.New(gen.Seed); len(pool) < poolBytes+size; {
		pool = lines.Next(pool)
	}
	return slicesOf(pool, size)
}

func slicesOf(pool []byte, size int) Values {
	return func(i int) []byte { return pool[i*size%poolBytes:][:size] }
}

// Producer is the load on a Kafka broker.
type Producer struct {
	Records int
	// Rate is in records a second, sent evenly without waiting for answers. At 0 they go as
	// fast as the client's buffer drains.
	Rate float64
	// Values is called when the record is due.
	Values Values
	// More, if set, is asked before each record; false ends the run early.
	More func(i int) bool
	// Acked, if set, gets each record's latency. Its calls do not overlap.
	Acked func(i int, took time.Duration)
}

// Run sends to the client's default topic, and returns when every record that it sent is
// acknowledged. It stops at the first error.
func (p Producer) Run(ctx context.Context, client *kgo.Client) (sent int, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	// The client often shares its cores with the broker, so an untimed record allocates nothing.
	records := sync.Pool{New: func() any { return new(kgo.Record) }}
	untimed := func(r *kgo.Record, err error) {
		if err != nil {
			fail(err)
		}
		records.Put(r)
	}
	pacer := NewPacer(time.Now(), p.Rate, CatchUp)
	for ; sent < p.Records && ctx.Err() == nil && (p.More == nil || p.More(sent)); sent++ {
		if p.Rate > 0 {
			pacer.Wait(ctx)
		}
		r, promise := records.Get().(*kgo.Record), untimed
		*r = kgo.Record{Value: p.Values(sent)}
		if p.Acked != nil {
			i, at := sent, time.Now()
			promise = func(r *kgo.Record, err error) {
				if untimed(r, err); err == nil {
					p.Acked(i, time.Since(at))
				}
			}
		}
		client.Produce(ctx, r, promise)
	}
	_ = client.Flush(ctx) // it fails only with ctx
	return sent, context.Cause(ctx)
}
