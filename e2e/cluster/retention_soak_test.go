package cluster

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const (
	soakVolume   = 1_000_000_000
	soakDuration = 10 * time.Minute
	soakStep     = 100 * time.Millisecond
)

// soakLoad is one of the streams of the soak.
type soakLoad struct {
	name  string
	bytes int64                   // in all
	write func(bytes int64) error // about so many, and waits for them
	done  atomic.Int64
}

// run spreads the load evenly over soakDuration, and catches up when it is late.
func (l *soakLoad) run(ctx context.Context) error {
	const steps = int64(soakDuration / soakStep)
	began := time.Now()
	for step := range steps {
		if !backoff.Sleep(ctx, time.Until(began.Add(time.Duration(step)*soakStep))) {
			return nil
		}
		if err := l.write(l.bytes / steps); err != nil {
			return fmt.Errorf("%s, after %d MB: %w", l.name, l.done.Load()/1e6, err)
		}
		l.done.Add(l.bytes / steps)
	}
	return nil
}

// soakTopic creates a topic, and returns a load of values of valueBytes in batches
// of at most batchBytes.
func soakTopic(c *harness.Cluster, topic string, total int64, valueBytes int, batchBytes int32, configs ...string) *soakLoad {
	c.Create(topic, 6, 1, configs...)
	client, value := plainProducer(c, batchBytes), harness.ValueOf(topic, valueBytes)
	return &soakLoad{name: topic, bytes: total, write: func(bytes int64) error {
		records := make([]*kgo.Record, (int(bytes)+valueBytes-1)/valueBytes)
		for i := range records {
			records[i] = &kgo.Record{Topic: topic, Value: value}
		}
		ctx, cancel := context.WithTimeout(c.T.Context(), harness.StillMax)
		defer cancel()
		return client.ProduceSync(ctx, records...).FirstErr()
	}}
}

var deliveredEvents = regexp.MustCompile(`(?m)^sluice_ledger_events\{account="delivered".*\} (\S+)$`)

// Segment settings are left at their defaults, which are as large as the volume.
func TestFiveGigabytesPassThroughAVolumeOfOne(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 1})
	m := c.Nodes[1]
	harness.Small(t, m.Data, strconv.Itoa(soakVolume))
	c.StartAll()

	const lineBytes = 1000
	conn, line := deployNullAgent(c, "soak", "{type: file}"), append(harness.ValueOf("event ", lineBytes-1), '\n')
	channel := &soakLoad{name: "file channel", bytes: 1_200_000_000, write: func(n int64) error {
		if err := conn.SetWriteDeadline(time.Now().Add(harness.StillMax)); err != nil {
			return err
		}
		_, err := conn.Write(bytes.Repeat(line, int(n/lineBytes)))
		return err
	}}
	loads := []*soakLoad{
		soakTopic(c, "large-by-time", 1_800_000_000, 50_000, 1<<20, "retention.ms", "20000"),
		soakTopic(c, "large-by-size", 900_000_000, 25_000, 1<<20, "retention.bytes", "5000000"),
		soakTopic(c, "small-by-time", 900_000_000, 5000, 6000, "retention.ms", "20000"),
		soakTopic(c, "small-lazy", 240_000_000, 1000, 4000, "retention.ms", "20000", "flush", "os"),
		channel,
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var running sync.WaitGroup
	for _, l := range loads {
		running.Go(func() {
			if err := l.run(ctx); err != nil {
				t.Error(err)
				stop()
			}
		})
	}
	go func() { running.Wait(); stop() }()
	var peak, peakBadger, written int64
	for began, logged := time.Now(), time.Now(); ctx.Err() == nil; time.Sleep(soakStep) {
		use := diskUse(m.Data)
		peak, peakBadger, written = max(peak, use), max(peakBadger, diskUse(m.Data+"/badger")), 0
		for _, l := range loads {
			written += l.done.Load()
		}
		if time.Since(logged) >= time.Minute {
			logged = time.Now()
			t.Logf("%v: %d MB written, %d MB in use, peak %d MB", time.Since(began).Round(time.Second), written/1e6, use/1e6, peak/1e6)
		}
	}
	running.Wait()
	t.Logf("%d MB written; peak use %d MB of %d MB, Badger's %d MB", written/1e6, peak/1e6, soakVolume/1_000_000, peakBadger/1e6)
	if m.Is().Said("disk is full") > 0 {
		t.Errorf("the volume filled up\n%s", m.Is().Messages())
	}
	if t.Failed() {
		return
	}
	harness.Until(t, "the channel has delivered every event", func() bool {
		found := deliveredEvents.FindStringSubmatch(m.Is().Get("/metrics"))
		return found != nil && found[1] == strconv.FormatFloat(float64(channel.bytes/lineBytes), 'g', -1, 64)
	})
	const bound = 6*5_000_000*12/10 + 32<<20 // what large-by-size keeps is live
	for deadline := time.Now().Add(10 * time.Minute); diskUse(m.Data) > bound; time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			t.Fatalf("%d MB are in use ten minutes after the load", diskUse(m.Data)/1e6)
		}
	}
	t.Logf("%d MB in use after the load", diskUse(m.Data)/1e6)
}
