package beside

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/load/loadgen"
	"github.com/sluicehq/sluice/internal/load/measure"
)

const (
	quietRate = 100 // records a second to the quiet topic
	// soakFlags have retention act several times in each minute.
	soakFlags = "--broker-configs log.retention.check.interval.ms=15000"
)

// soakRun saturates sluice with small batches, beside a quiet topic.
type soakRun struct {
	launcher
	client  client
	minutes int
	meter   soakMeter
}

func soakStep(ctx context.Context, f *flag.FlagSet) func() error {
	r := &soakRun{client: client{topic: "soak", values: values{}}}
	c := &r.client
	c.workload = smallBatches(workload{Size: recordSize, MB: math.MaxInt32, Rate: quietRate, Fresh: true})
	r.commonFlags(f, "bench")
	f.IntVar(&r.minutes, "minutes", 3, "of load")
	f.IntVar(&c.Nodes, "nodes", 1, "1 or 3; each has a replica of every partition")
	f.IntVar(&c.Partitions, "partitions", 1000, "of the busy topic")
	f.IntVar(&c.RetentionBytes, "retention", 1e6, "its retention.bytes")
	return func() (err error) {
		if min(r.minutes, c.Partitions, c.RetentionBytes) < 1 || c.Nodes != 1 && c.Nodes != 3 {
			return errors.New("-minutes, -partitions and -retention must be positive, and -nodes 1 or 3")
		}
		c.Span = time.Duration(r.minutes) * time.Minute
		if r.dir, err = r.prepare(ctx, nil); err != nil {
			return err
		}
		s, err := r.start(ctx, serverKind{product: sluiceName, nodes: c.Nodes, sync: true, flags: soakFlags})
		if err != nil {
			return err
		}
		c.Brokers, c.Dir, c.Measured, c.All = s.clients, s.dir, s.pids, s.pids
		if err = r.run(s.alive); err != nil {
			err = fmt.Errorf("%w; the logs are in %s", err, r.dir)
		}
		return errors.Join(err, s.stop())
	}
}

func (r *soakRun) run(ctx context.Context) error {
	c := &r.client
	ctx, cancel := context.WithTimeout(ctx, runLimit+c.Span)
	defer cancel()
	ctx, c.fail = context.WithCancelCause(ctx)
	if err := c.awaitBrokers(ctx); err != nil {
		return err
	}
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	c.admin = kadm.NewClient(cl)
	quiet := *c
	quiet.topic, quiet.Partitions = "quiet", c.Nodes
	if err := errors.Join(c.createTopic(ctx), quiet.createTopic(ctx), c.settle()); err != nil {
		return err
	}
	before, err := c.leaderEpochs(ctx)
	if err != nil {
		return err
	}
	minutes := r.load(ctx, &quiet)
	after, err := c.leaderEpochs(ctx)
	if err = errors.Join(context.Cause(ctx), err); err != nil {
		return err
	}
	table := soakTable(minutes) + fmt.Sprintf("\nLeader changes: %d.\n", after-before)
	fmt.Print(table)
	return errors.Join(os.WriteFile(filepath.Join(r.dir, summaryFile), []byte(table), 0o644), soakVerdict(minutes, after-before))
}

// load runs both topics' producers, and returns the values of each minute. Errors cancel ctx.
func (r *soakRun) load(ctx context.Context, quiet *client) (minutes []values) {
	c := &r.client
	r.meter.emptyFree = freeBytes(c.Dir)
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		_, _, err := c.produce(ctx, kgo.WithHooks(&r.meter))
		c.check(err)
	})
	running.Go(func() {
		load := loadgen.Producer{Records: quietRate * 60 * r.minutes, Rate: quietRate, Values: loadgen.RandomValues(c.Size), Acked: r.meter.quietAcked}
		producer, _, err := quiet.pacedProducer(ctx, load.Records)
		if err == nil {
			defer producer.Close()
			_, err = load.Run(ctx, producer)
		}
		c.check(err)
	})
	for r.meter.records.Load() <= int64(c.Producers) && ctx.Err() == nil { // each sends one as it connects
		time.Sleep(time.Millisecond)
	}
	for len(minutes) < r.minutes && ctx.Err() == nil {
		v := r.meter.minute(ctx, c)
		minutes = append(minutes, v)
		fmt.Fprintf(os.Stderr, "minute %d of %d: %s\n", len(minutes), r.minutes, v.brief())
	}
	return minutes
}

// leaderEpochs is the sum over all partitions, which grows with each election.
func (c *client) leaderEpochs(ctx context.Context) (sum int, err error) {
	m, err := c.admin.Metadata(ctx)
	m.Topics.EachPartition(func(p kadm.PartitionDetail) { sum += int(p.LeaderEpoch) })
	return sum, err
}

var soakMetrics = []metric{
	{key: "produce_mbs", title: "produce MB/s"},
	{key: "produce_cpu", title: "CPU s/GB"},
	{key: "slowest_ms", title: "slowest request, ms"},
	{key: "failed", title: "requests without an answer"},
	{key: "ack_p50_ms", title: "quiet topic, ack p50, ms"},
	{key: "ack_p99_ms", title: "quiet topic, ack p99, ms"},
	{key: "anon_mb", title: "mean anonymous memory, MB"},
	{key: "disk_mb", title: "most disk space taken, MB"},
}

// soakMeter collects what the producers see in the current minute.
type soakMeter struct {
	records   atomic.Int64
	emptyFree float64 // the volume's free bytes before the load

	mu      sync.Mutex
	slowest time.Duration
	failed  int
	quiet   measure.Latencies
}

// OnProduceBatchWritten implements kgo.HookProduceBatchWritten.
func (m *soakMeter) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32, batch kgo.ProduceBatchMetrics) {
	m.records.Add(int64(batch.NumRecords))
}

// OnBrokerE2E implements kgo.HookBrokerE2E. It sees the timeouts that the client retries silently.
func (m *soakMeter) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, request kgo.BrokerE2E) {
	if kmsg.Key(key) != kmsg.Produce {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.slowest = max(m.slowest, request.DurationE2E())
	if request.Err() != nil {
		m.failed++
	}
}

func (m *soakMeter) quietAcked(_ int, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.quiet = append(m.quiet, took)
}

// minute measures the next one.
func (m *soakMeter) minute(ctx context.Context, c *client) values {
	w, before, v := c.stopwatch(), m.records.Load(), values{}
	for second := 1; second <= 60 && ctx.Err() == nil; second++ {
		time.Sleep(time.Until(w.began.Add(time.Duration(second) * time.Second)))
		v["disk_mb"] = max(v["disk_mb"], (m.emptyFree-freeBytes(c.Dir))/1e6)
		v["anon_mb"] += c.Measured.Anonymous() / 1e6 / 60
	}
	mb := float64(m.records.Load()-before) * float64(c.Size) / 1e6
	v["produce_mbs"], v["produce_cpu"] = mb/time.Since(w.began).Seconds(), w.serverCPU()/mb*1e3
	m.mu.Lock()
	defer m.mu.Unlock()
	v["slowest_ms"], v["failed"] = millis(m.slowest), float64(m.failed)
	v.percentiles("ack", m.quiet)
	m.slowest, m.failed, m.quiet = 0, 0, nil
	return v
}

// freeBytes asks the volume: a walk of the files would take many seconds beside the load.
func freeBytes(dir string) float64 {
	var st syscall.Statfs_t
	if syscall.Statfs(dir, &st) != nil {
		return math.NaN()
	}
	return float64(st.Bfree) * float64(st.Bsize)
}

func soakTable(minutes []values) string {
	var b strings.Builder
	b.WriteString("| minute |")
	for i := range minutes {
		fmt.Fprintf(&b, " %d |", i+1)
	}
	b.WriteString("\n|---|" + strings.Repeat("--:|", len(minutes)))
	for _, m := range soakMetrics {
		fmt.Fprintf(&b, "\n| %s |", m.title)
		for _, v := range minutes {
			fmt.Fprintf(&b, " %s |", formatNumber(v[m.key]))
		}
	}
	return b.String() + "\n"
}

// The last minute must keep keptSpeed of the first one's rate, in levelMemory times the memory of
// the middle one. The first fills the buffers.
const (
	keptSpeed   = 0.8
	levelMemory = 1.2
)

// soakVerdict says what did not last.
func soakVerdict(minutes []values, elections int) error {
	var errs []error
	first, middle, last := minutes[0], minutes[len(minutes)/2], minutes[len(minutes)-1]
	if ratio := last["produce_mbs"] / first["produce_mbs"]; ratio < keptSpeed {
		errs = append(errs, fmt.Errorf("the last minute made %.2f of the first", ratio))
	}
	if ratio := last["anon_mb"] / middle["anon_mb"]; ratio > levelMemory {
		errs = append(errs, fmt.Errorf("memory grew %.2f times after the middle minute", ratio))
	}
	for i, v := range minutes {
		if v["failed"] > 0 {
			errs = append(errs, fmt.Errorf("%.0f requests had no answer in minute %d", v["failed"], i+1))
		}
	}
	if elections > 0 {
		errs = append(errs, fmt.Errorf("leaders changed %d times", elections))
	}
	return errors.Join(errs...)
}
