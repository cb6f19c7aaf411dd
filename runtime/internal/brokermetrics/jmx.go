package brokermetrics

import (
	"runtime"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/procfs"

	"github.com/sluicehq/sluice/runtime/internal/requeststats"
)

// window is the least time that quantiles and idle ratios cover, once the node has run that long.
const window = time.Minute

// JMXExporter serves the metrics of jmxMetrics. It is safe for concurrent use.
type JMXExporter struct {
	mu sync.Mutex
	// Recent values are differences from older. newer replaces it when it is a window old.
	older, newer sample
}

// sample has the cumulative values from which recent ones are derived.
type sample struct {
	at      time.Time
	latency map[string]requeststats.Histogram // by API
	stat    *procfs.ProcStat                  // nil where /proc lacks it
	io      *procfs.ProcIO                    // likewise
}

// scrape is what the metrics are read from.
type scrape struct {
	*Report
	storeWritable bool
	now, baseline sample
}

// NewJMXExporter returns an exporter whose first window starts now.
func NewJMXExporter() *JMXExporter {
	first := takeSample(nil)
	return &JMXExporter{older: first, newer: first}
}

// Collect sends all metrics.
func (e *JMXExporter) Collect(to chan<- prometheus.Metric, r *Report, storeWritable bool) {
	now := takeSample(r.Requests)
	s := &scrape{Report: r, storeWritable: storeWritable, now: now, baseline: e.baseline(now)}
	for _, m := range jmxMetrics {
		desc := prometheus.NewDesc(m.name, m.meaning, m.source.labels, nil)
		m.source.read(s, func(value float64, labels ...string) {
			to <- prometheus.MustNewConstMetric(desc, m.kind, value, labels...)
		})
	}
}

// baseline returns the sample at the start of the window that ends with now.
func (e *JMXExporter) baseline(now sample) sample {
	e.mu.Lock()
	defer e.mu.Unlock()
	if now.at.Sub(e.newer.at) >= window {
		e.older, e.newer = e.newer, now
	}
	return e.older
}

func takeSample(requests []requeststats.Counts) sample {
	s := sample{at: time.Now(), latency: map[string]requeststats.Histogram{}}
	for _, counts := range requests {
		s.latency[counts.API] = counts.Latency
	}
	process, err := procfs.Self()
	if err != nil {
		return s
	}
	if stat, err := process.Stat(); err == nil {
		s.stat = &stat
	}
	if io, err := process.IO(); err == nil {
		s.io = &io
	}
	return s
}

// readIdleRatio measures the threads that run goroutines: they do the work of both of Kafka's pools.
func readIdleRatio(s *scrape, emit emitFunc) {
	available := s.now.at.Sub(s.baseline.at).Seconds() * float64(runtime.GOMAXPROCS(0))
	if s.now.stat != nil && s.baseline.stat != nil && available > 0 {
		used := s.now.stat.CPUTime() - s.baseline.stat.CPUTime()
		emit(max(0, 1-used/available))
	}
}
