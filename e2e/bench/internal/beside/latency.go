package beside

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/load/loadgen"
	"github.com/sluicehq/sluice/internal/load/measure"
)

// pacedProducer sends each record at once, and never waits for room.
func (c *client) pacedProducer(ctx context.Context, records int) (*kgo.Client, position, error) {
	producer, err := c.producer(ctx, kgo.ProducerLinger(0), kgo.MaxBufferedRecords(records+1))
	if err != nil {
		return nil, position{}, err
	}
	from, err := c.end(ctx)
	return producer, from, err
}

// paced sends load at the workload's rate, and returns the latency of the acknowledgements from record skip on.
func (c *client) paced(ctx context.Context, producer *kgo.Client, load loadgen.Producer, skip int) (sent int, ack measure.Latencies, err error) {
	ack = make(measure.Latencies, 0, load.Records)
	load.Rate, load.Acked = float64(c.Rate), func(i int, took time.Duration) {
		if i >= skip {
			ack = append(ack, took)
		}
	}
	if sent, err = load.Run(ctx, producer); err != nil { // acknowledgements may still come
		return sent, nil, err
	}
	return sent, ack, nil
}

func (v values) percentiles(name string, l measure.Latencies) {
	v[name+"_p50_ms"], v[name+"_p99_ms"] = l.Millis(50), l.Millis(99)
}

// steady produces at a fixed rate while a consumer reads. The first second does not count.
func (c *client) steady(ctx context.Context) error {
	skip := c.Rate
	n := skip + int(c.Span.Seconds()*float64(c.Rate))
	producer, from, err := c.pacedProducer(ctx, n)
	if err != nil {
		return err
	}
	defer producer.Close()
	consumer, err := c.connect(kgo.ConsumePartitions(from.offsets))
	if err != nil {
		return err
	}
	defer consumer.Close()
	random, sent, read := loadgen.RandomValues(c.Size), make([]time.Duration, n), make([]time.Duration, n)
	if err := c.settle(); err != nil {
		return err
	}

	began := time.Now()
	var reading sync.WaitGroup
	reading.Go(func() {
		for got := 0; got < n && ctx.Err() == nil; {
			fetches := consumer.PollFetches(ctx)
			c.check(fetches.Err())
			now := time.Since(began)
			fetches.EachRecord(func(r *kgo.Record) { read[binary.LittleEndian.Uint64(r.Value)] = now; got++ })
		}
	})
	var w stopwatch
	_, ack, err := c.paced(ctx, producer, loadgen.Producer{Records: n, Values: func(i int) []byte {
		if i == skip/2 {
			w = c.stopwatch() // early, because it takes a moment
		}
		value := bytes.Clone(random(0))
		binary.LittleEndian.PutUint64(value, uint64(i))
		sent[i] = time.Since(began)
		return value
	}}, skip)
	if err != nil {
		return err
	}
	reading.Wait()
	c.values["offered_per_s"] = float64(n) / sent[n-1].Seconds()
	c.values["server_cores"], c.values["jit_share"] = w.serverCPU()/time.Since(w.began).Seconds(), w.jitShare()
	if i := slices.Index(read, 0); i >= 0 {
		return fmt.Errorf("the consumer did not get record %d", i)
	}
	for i := range read {
		read[i] -= sent[i]
	}
	c.values.percentiles("ack", ack)
	c.values.percentiles("e2e", read[skip:])
	return nil
}
