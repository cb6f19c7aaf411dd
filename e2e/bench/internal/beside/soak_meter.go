package beside

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/load/measure"
)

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
			fmt.Fprintf(&b, " %s |", figure(v[m.key]))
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
