//go:build linux

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

// pacer sends numbered records evenly, never waiting for an answer.
type pacer struct {
	*client
	producer    *kgo.Client
	value       []byte
	began       time.Time
	sent, acked []time.Duration // since began, by record
}

// pacer has room for so many records.
func (c *client) pacer(ctx context.Context, records int) (*pacer, error) {
	producer, err := c.producer(ctx, kgo.ProducerLinger(0), kgo.MaxBufferedRecords(records+1))
	p := &pacer{client: c, producer: producer, value: make([]byte, c.Size), sent: make([]time.Duration, records), acked: make([]time.Duration, records)}
	_, _ = rand.Read(p.value) // it never fails
	return p, err
}

// send sends record i when it is due.
func (p *pacer) send(ctx context.Context, i int) {
	if early := time.Duration(i)*time.Second/time.Duration(p.Rate) - time.Since(p.began); early > 0 {
		t := unix.NsecToTimespec(int64(early))
		_ = unix.Nanosleep(&t, nil) // time.Sleep wakes in steps of a millisecond; an interrupt only sends early
	}
	value := bytes.Clone(p.value)
	binary.LittleEndian.PutUint64(value, uint64(i))
	p.sent[i] = time.Since(p.began)
	p.producer.Produce(ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
		p.check(err)
		p.acked[i] = time.Since(p.began)
	})
}

// percentiles notes how long the records from first to before end took to arrive.
func (p *pacer) percentiles(name string, arrived []time.Duration, first, end int) error {
	var took []time.Duration
	for i := first; i < end; i++ {
		if arrived[i] == 0 {
			return fmt.Errorf("%s: record %d is missing", name, i)
		}
		took = append(took, arrived[i]-p.sent[i])
	}
	slices.Sort(took)
	p.values[name+"_p50_ms"], p.values[name+"_p99_ms"] = millis(took[len(took)/2]), millis(took[len(took)*99/100])
	return nil
}

// steady produces at a fixed rate while a consumer reads. The first second does not count.
func (c *client) steady(ctx context.Context) error {
	skip := c.Rate
	n := skip + int(c.Span.Seconds()*float64(c.Rate))
	p, err := c.pacer(ctx, n)
	if err != nil {
		return err
	}
	defer p.producer.Close()
	from, err := c.end(ctx)
	if err != nil {
		return err
	}
	consumer, err := c.connect(kgo.ConsumePartitions(from.offsets))
	if err != nil {
		return err
	}
	defer consumer.Close()
	read := make([]time.Duration, n)
	if err := c.settle(); err != nil {
		return err
	}

	p.began = time.Now()
	consumed := make(chan struct{})
	go func() {
		defer close(consumed)
		for got := 0; got < n && ctx.Err() == nil; {
			fetches := consumer.PollFetches(ctx)
			c.check(fetches.Err())
			now := time.Since(p.began)
			fetches.EachRecord(func(r *kgo.Record) { read[binary.LittleEndian.Uint64(r.Value)] = now; got++ })
		}
	}()
	var w stopwatch
	for i := range n {
		if i == skip/2 {
			w = c.stopwatch() // early, because it takes a moment
		}
		p.send(ctx, i)
	}
	c.values["offered_per_s"] = float64(n) / time.Since(p.began).Seconds()
	if err := p.producer.Flush(ctx); err != nil {
		return err
	}
	<-consumed
	c.values["server_cores"], c.values["jit_share"] = w.serverCPU()/time.Since(w.began).Seconds(), w.jitShare()
	if err := p.percentiles("ack", p.acked, skip, n); err != nil {
		return err
	}
	return p.percentiles("e2e", read, skip, n)
}
