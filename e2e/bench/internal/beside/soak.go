package beside

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/load/loadgen"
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

// load runs both topics' producers, and returns the figures of each minute. Errors cancel ctx.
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
