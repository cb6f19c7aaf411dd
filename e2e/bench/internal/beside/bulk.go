package beside

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/load/loadgen"
)

func (c *client) bulk(ctx context.Context) error {
	from, sent, err := c.produce(ctx)
	if err != nil {
		return err
	}
	if err := c.settle(); err != nil {
		return err
	}
	if err := c.consume(ctx, from, sent); err != nil || c.Quiet <= 0 {
		return err
	}
	if err := awaitQuiet(ctx, c.Measured, c.Quiet); err != nil {
		return err
	}
	bytes := float64(sent * c.Size)
	c.values["written_share"] = c.producing.diskWritten() / bytes / float64(c.Nodes)
	c.values["total_cpu"] = c.producing.serverCPU() / bytes * 1e9
	return nil
}

// produce writes as fast as the server acknowledges. It returns where the records begin, and their number.
func (c *client) produce(ctx context.Context, more ...kgo.Opt) (from position, sent int, err error) {
	value, buffer, options := loadgen.RandomValues(c.Size), 32<<20/c.Producers, []kgo.Opt{kgo.ProducerLinger(5 * time.Millisecond)}
	if c.Sticky {
		buffer, options = 2*buffer, []kgo.Opt{kgo.RecordPartitioner(kgo.StickyPartitioner())}
	}
	if c.Compressed {
		value, options = loadgen.TextValues(c.Size), append(options, kgo.ProducerBatchCompression(kgo.Lz4Compression()))
	}
	options = append(options, kgo.ProducerBatchMaxBytes(int32(c.Batch)), kgo.MaxBufferedBytes(buffer), kgo.MaxBufferedRecords(buffer/c.Size))
	options = append(options, more...)
	producers := make([]*kgo.Client, c.Producers)
	for i := range producers {
		if producers[i], err = c.producer(ctx, options...); err != nil {
			return from, 0, err
		}
		defer producers[i].Close()
	}
	if from, err = c.end(ctx); err != nil {
		return from, 0, err
	}
	each := c.MB * 1e6 / c.Size / c.Producers
	if err := c.settle(); err != nil {
		return from, 0, err
	}

	var total atomic.Int64
	var running sync.WaitGroup
	w := c.stopwatch()
	c.producing = w
	load := loadgen.Producer{Records: each, Values: value, More: func(i int) bool { return i%1024 != 0 || time.Since(w.began) < c.Span }}
	for _, p := range producers {
		running.Go(func() {
			n, err := load.Run(ctx, p)
			c.check(err)
			total.Add(int64(n))
		})
	}
	running.Wait()
	sent = int(total.Load())
	c.throughput(w, "produce", sent)
	c.values["jit_share"] = w.jitShare()
	if err := syncDisk(c.Dir); err != nil {
		return from, 0, err
	}
	c.values["on_disk_mbs"] = float64(sent*c.Size) / 1e6 / time.Since(w.began).Seconds()
	return from, sent, c.expect(ctx, from, sent)
}

// check fails the run from another goroutine.
func (c *client) check(err error) {
	if err != nil {
		c.fail(err)
	}
}

func (c *client) consume(ctx context.Context, from position, sent int) error {
	w := c.stopwatch()
	consumer, err := c.connect(kgo.ConsumePartitions(from.offsets))
	if err != nil {
		return err
	}
	defer consumer.Close()
	got, bytes := 0, 0
	for got < sent {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("consume, after %d of %d records: %w", got, sent, err)
		}
		fetches.EachRecord(func(r *kgo.Record) { got++; bytes += len(r.Value) })
	}
	c.throughput(w, "consume", got)
	if bytes != sent*c.Size {
		return fmt.Errorf("produced %d bytes and consumed %d", sent*c.Size, bytes)
	}
	return nil
}

// number reads digits that toolSummary matched.
func number(digits string) float64 {
	v, _ := strconv.ParseFloat(digits, 64)
	return v
}

var toolSummary = regexp.MustCompile(`(\d+) records sent, ([\d.]+) records/sec.* (\d+) ms 50th.* (\d+) ms 99th`)

// tool takes the results of kafka-producer-perf-test. Its "MB" are MiB, so they are computed from its records.
func (c *client) tool(ctx context.Context) error {
	from, err := c.end(ctx)
	if err != nil {
		return err
	}
	if err := c.settle(); err != nil {
		return err
	}
	w := c.stopwatch()
	cmd := exec.CommandContext(ctx, c.Java[0], append(c.Java[1:], "org.apache.kafka.tools.ProducerPerformance", "--topic", c.topic, "--num-records", strconv.Itoa(c.Records),
		"--record-size", strconv.Itoa(c.Size), "--throughput", "-1", "--producer-props", "bootstrap.servers="+c.Brokers[0])...)
	text, err := cmd.CombinedOutput()
	m := toolSummary.FindStringSubmatch(string(text))
	if err != nil || m == nil {
		return fmt.Errorf("kafka-producer-perf-test gave no summary (%v): %s", err, text)
	}
	sent := int(number(m[1]))
	c.throughput(w, "produce", sent)
	c.values["jit_share"] = w.jitShare()
	c.values["produce_mbs"] = number(m[2]) * float64(c.Size) / 1e6
	c.values["produce_client_cpu"] = (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds() / (float64(sent*c.Size) / 1e9)
	c.values["ack_p50_ms"], c.values["ack_p99_ms"] = number(m[3]), number(m[4])
	return c.expect(ctx, from, sent)
}
