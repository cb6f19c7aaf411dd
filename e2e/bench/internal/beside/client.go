package beside

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/internal/load/measure"
)

// clientArg makes the program do one run: it reads a job and writes its values, as JSON.
const clientArg = "-client"

const runLimit = 150 * time.Second

type mode string

const (
	modeReady mode = "ready" // time to the first acknowledgement
	modeBulk  mode = "bulk"  // produce, then consume
	modeRate  mode = "rate"  // latency at a fixed rate
	modeTool  mode = "tool"  // kafka-producer-perf-test
	modeFill  mode = "fill"  // append tiny batches, and measure nothing
	modeCold  mode = "cold"  // consume from the disk beside a producer

	modeEveryday mode = "everyday" // one of applications
)

// workload is what a client does, to whichever server.
type workload struct {
	Mode             mode
	Partitions, Size int
	MB, Records      int // of a bulk run; of the tool or a fill
	Batch, Producers int
	Rate             int
	Application      string
	Groups           int           // of an application
	Warm             time.Duration // an application runs this long before it is measured
	Span             time.Duration // bulk: stop producing after this; others: measure this long
	Idle             time.Duration // then read the memory again
	Quiet            time.Duration // bulk: count the bytes written until there were none for this long; 0: do not count
	Compressed       bool          // log text in lz4 batches, in place of random bytes
	SyncEachBatch    bool          // Kafka's flush.messages=1
	RetentionBytes   int           // of a partition; 0: the default
	KeepTopic        bool          // for the next round
	Fresh            bool          // the server has just been started
	Sticky           bool          // franz-go's default linger, its sticky partitioner and 64 MiB of buffer
}

// job is a workload for one server.
type job struct {
	workload
	Product, Keystore, Dir string
	Brokers                []string
	Nodes                  int
	Started                time.Time
	Measured, All          measure.Processes // All must be idle before a measurement
	Password               string            // of superUser, for SCRAM
	Java                   []string          // the command, with Kafka's jars
}

// client does one run. It shares no code with the server, so a change there cannot move the yardstick.
type client struct {
	job
	topic     string
	tls       *tls.Config
	admin     *kadm.Client
	values    values
	producing stopwatch               // started with the first counted record
	fail      context.CancelCauseFunc // for callbacks
}

func runClient(ctx context.Context, in io.Reader, out io.Writer) error {
	c := &client{topic: fmt.Sprint("b", time.Now().UnixNano()), values: values{}}
	if err := json.NewDecoder(in).Decode(&c.job); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, runLimit+c.Warm+c.Span+c.Idle+quietSpans*c.Quiet)
	defer cancel()
	ctx, c.fail = context.WithCancelCause(ctx)
	if err := errors.Join(c.run(ctx), context.Cause(ctx)); err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(c.values)
}

func (c *client) run(ctx context.Context) (err error) {
	if c.tls, err = trusting(c.Keystore); err != nil {
		return err
	}
	if c.KeepTopic {
		c.topic = "kept"
	}
	if c.Fresh {
		if err := measure.AwaitListener(ctx, c.Brokers[0]); err != nil {
			return err
		}
		if c.Product == jetStreamName {
			return c.jetStream(ctx)
		}
		if err := c.awaitBrokers(ctx); err != nil {
			return err
		}
	}
	if c.Mode == modeReady {
		c.values["ready_ms"] = millis(time.Since(c.Started))
	}
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	c.admin = kadm.NewClient(cl)
	if err := c.createTopic(ctx); err != nil {
		return err
	}
	switch c.Mode {
	case modeReady:
		c.values["first_ack_ms"] = millis(time.Since(c.Started))
	case modeBulk:
		err = c.bulk(ctx)
	case modeRate:
		err = c.steady(ctx)
	case modeTool:
		err = c.tool(ctx)
	case modeFill:
		err = c.fill(ctx, c.Records, false)
	case modeCold:
		err = c.cold(ctx)
	case modeEveryday:
		err = c.everyday(ctx)
	}
	if err != nil {
		return err
	}
	c.values["rss_mb"], c.values["anon_mb"] = c.Measured.PeakRSS()/1e6, c.Measured.Anonymous()/1e6
	if c.Idle > 0 {
		time.Sleep(c.Idle)
		c.values["idle_anon_mb"] = c.Measured.Anonymous() / 1e6
	}
	if c.KeepTopic {
		return nil
	}
	return c.deleteTopic(ctx)
}

func millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func (c *client) connect(more ...kgo.Opt) (*kgo.Client, error) {
	if c.Password != "" {
		more = append(more, kgo.SASL(scram.Auth{User: superUser, Pass: c.Password}.AsSha512Mechanism()))
	}
	return kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(c.Brokers[0]), kgo.DialTLSConfig(c.tls), kgo.DefaultProduceTopic(c.topic), kgo.DisableClientMetrics(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(20 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
	}, more...)...)
}

// producer returns a client that has its producer id and a connection.
func (c *client) producer(ctx context.Context, options ...kgo.Opt) (*kgo.Client, error) {
	cl, err := c.connect(options...)
	if err != nil {
		return nil, err
	}
	return cl, cl.ProduceSync(ctx, &kgo.Record{Value: []byte("first")}).FirstErr()
}

// until repeats try while it fails.
func until(ctx context.Context, what string, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("wait for %s: %w", what, err)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func (c *client) awaitBrokers(ctx context.Context) error {
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	return until(ctx, "all brokers", func() error {
		request := kmsg.NewPtrMetadataRequest() // kadm would repeat its first answer from a cache
		request.Topics = []kmsg.MetadataRequestTopic{}
		m, err := request.RequestWith(ctx, cl)
		if err == nil && len(m.Brokers) != c.Nodes {
			err = fmt.Errorf("%d are listed", len(m.Brokers))
		}
		return err
	})
}

// createTopic returns when each partition has acknowledged a record and has all its replicas in sync.
func (c *client) createTopic(ctx context.Context) error {
	configs := map[string]*string{}
	if c.SyncEachBatch {
		configs["flush.messages"] = new("1")
	}
	if c.RetentionBytes > 0 {
		configs["retention.bytes"] = new(fmt.Sprint(c.RetentionBytes))
	}
	create := func() error {
		_, err := c.admin.CreateTopic(ctx, int32(c.Partitions), int16(c.Nodes), configs, c.topic)
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		return err
	}
	err := create()
	if err != nil && c.Fresh {
		err = until(ctx, "the controller", create)
	}
	if err != nil {
		return fmt.Errorf("create a topic: %w", err)
	}
	cl, err := c.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer cl.Close()
	var first []*kgo.Record
	for p := range c.Partitions {
		first = append(first, &kgo.Record{Partition: int32(p), Value: []byte("first")})
	}
	if err := cl.ProduceSync(ctx, first...).FirstErr(); err != nil {
		return err
	}
	return until(ctx, "replicas in sync", func() error {
		m, err := c.admin.Metadata(ctx, c.topic)
		inSync := 0
		for _, p := range m.Topics[c.topic].Partitions {
			if len(p.ISR) == c.Nodes {
				inSync++
			}
		}
		if err == nil && inSync != c.Partitions {
			err = fmt.Errorf("%d of %d partitions are", inSync, c.Partitions)
		}
		return err
	})
}

func (c *client) deleteTopic(ctx context.Context) error {
	_, err := c.admin.DeleteTopic(ctx, c.topic)
	return err
}

// position is the end of a topic at some moment.
type position struct {
	offsets map[string]map[int32]kgo.Offset
	records int
}

func (c *client) end(ctx context.Context) (position, error) {
	listed, err := c.admin.ListEndOffsets(ctx, c.topic)
	p := position{offsets: map[string]map[int32]kgo.Offset{c.topic: {}}}
	listed.Each(func(o kadm.ListedOffset) {
		p.offsets[c.topic][o.Partition] = kgo.NewOffset().At(o.Offset)
		p.records += int(o.Offset)
	})
	return p, errors.Join(err, listed.Error())
}

// expect checks that the topic has grown by exactly the acknowledged records.
func (c *client) expect(ctx context.Context, from position, records int) error {
	now, err := c.end(ctx)
	if err == nil && now.records-from.records != records {
		err = fmt.Errorf("%d records were acknowledged, and the topic has %d more", records, now.records-from.records)
	}
	return err
}
