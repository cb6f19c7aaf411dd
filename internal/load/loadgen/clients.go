// Package loadgen is the load driver of sluice verify, capacity, bench and demo, and of e2e/internal/check.
// Pacer sets the rate. Writer and TxnWriter send stamped records, whose outcomes a Recorder keeps
// for package checker; Producer sends plain ones and keeps nothing, for speed. Consume reads back.
package loadgen

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/internal/backoff"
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

// CatchUp is the burst of a sender that skips no record, however late it is.
const CatchUp = math.MaxInt32

// Pacer says when records are due: record i at i/rate after the start. One goroutine uses it.
type Pacer struct{ limiter *rate.Limiter }

// NewPacer returns a Pacer that lets a late sender make up for at most burst records.
func NewPacer(start time.Time, perSecond float64, burst int) Pacer {
	limiter := rate.NewLimiter(rate.Limit(perSecond), burst)
	limiter.AllowN(start, burst-1) // it starts full, but only the first record is due
	return Pacer{limiter}
}

// Take returns how many more records are due at now, up to limit.
func (p Pacer) Take(now time.Time, limit int) int {
	due := min(int(p.limiter.TokensAt(now)), limit)
	p.limiter.AllowN(now, due)
	return due
}

// Wait waits until the next record is due, and reports whether ctx is still alive.
func (p Pacer) Wait(ctx context.Context) bool {
	now := time.Now()
	delay := p.limiter.ReserveN(now, 1).DelayFrom(now)
	if delay <= 0 || delay >= 5*time.Millisecond {
		return backoff.Sleep(ctx, delay)
	}
	// Go's timers wake in steps of a millisecond, which would send records in bursts.
	timeout := unix.NsecToTimeval(int64(delay))
	_, _ = unix.Select(0, nil, nil, nil, &timeout) // an interrupt only wakes early
	return ctx.Err() == nil
}

// pollMax is how often Consume asks whether it is done while nothing arrives.
const pollMax = 100 * time.Millisecond

// Consume hands what client fetches to handle, errors included, until done reports true. It fails
// if handle does, ctx ends or the client is closed. With a nil done, only those end it.
func Consume(ctx context.Context, client *kgo.Client, done func() bool, handle func(kgo.Fetches) error) error {
	for done == nil || !done() {
		if err := ctx.Err(); err != nil {
			return err
		}
		poll, cancel := context.WithTimeout(ctx, pollMax)
		fetches := client.PollFetches(poll)
		cancel()
		if fetches.IsClientClosed() {
			return kgo.ErrClientClosed
		}
		if fetches.Empty() && errors.Is(fetches.Err0(), poll.Err()) {
			continue
		}
		if err := handle(fetches); err != nil {
			return err
		}
	}
	return nil
}
