package site

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/backoff"
)

const (
	samplePause = 5 * time.Second
	// returnTime is how long a node that was cut off takes to get its leaders and their clients back.
	returnTime = 30 * time.Second
	// growthMax is by what factor a resource may grow: the node's share of replicas, leaders and
	// clients changes during a run.
	growthMax = 1.5
	mebibyte  = 1 << 20
)

// series is the use of one resource over a run.
type series struct {
	// noise is the growth that says nothing, in the resource's unit.
	noise   float64
	samples []float64
}

// levels returns the lower quartile from the first sixth of the run to its middle, and the lowest use
// of its last sixth. Garbage and faults raise single samples; a leak raises them all.
func (s *series) levels() (early, late float64) {
	n := len(s.samples)
	sorted := slices.Sorted(slices.Values(s.samples[n/6 : n/2+1]))
	return sorted[len(sorted)/4], slices.Min(s.samples[n-n/6-1:])
}

func (s *series) grows() bool {
	early, late := s.levels()
	return late > growthMax*early+s.noise
}

// usage samples the resources of the node that is never restarted, and the size of each topic that
// retention or compaction bounds.
type usage struct {
	*loops
	site          *site
	node          *node
	series        map[string]*series // only for the loop, until it is stopped
	packedBatches float64            // likewise
	cutOffAt      time.Time          // when the node was last seen cut off; likewise
}

func watchUsage(s *site, n *node) *usage {
	u := &usage{loops: newLoops(s.ctx), site: s, node: n, series: map[string]*series{}}
	u.every(samplePause, func(int) {
		ctx, cancel := context.WithTimeout(u.ctx, samplePause)
		defer cancel()
		u.sampleProcess(ctx)
		u.sampleDisk(ctx)
	})
	return u
}

func (u *usage) add(name string, noise, value float64) {
	if u.series[name] == nil {
		u.series[name] = &series{noise: noise}
	}
	u.series[name].samples = append(u.series[name].samples, value)
}

func (u *usage) sampleProcess(ctx context.Context) {
	// A node that is cut off loses its clients. That would make their return look like a leak, or hide one.
	if u.site.suspect.Load() == u.node {
		u.cutOffAt = time.Now()
	}
	if time.Since(u.cutOffAt) < returnTime {
		return
	}
	// Without a collection the heap shows garbage and pooled buffers, which hide a leak or look like one.
	profile, err := u.node.api.Raw(ctx, "/debug/pprof/heap?gc=1")
	if err != nil {
		return // it is frozen
	}
	if err := os.WriteFile(u.node.Data+".heap", profile, 0o600); err != nil { // it explains a leak
		u.site.note("cannot keep the heap profile: %v", err)
	}
	metrics, err := u.node.api.Raw(ctx, "/metrics")
	if err != nil {
		return
	}
	value := func(name string) float64 { return harness.SumOfSamples(string(metrics), name+" ") }
	u.add("goroutines", 100, value("go_goroutines"))
	u.add("metric series", 100, float64(strings.Count(string(metrics), "\nsluice_")))
	u.add("open files", 50, value("process_open_fds"))
	u.add("heap MiB", 16, value("go_memstats_heap_alloc_bytes")/mebibyte)
	// Badger must not grow with the batches, also those that are kept for ever. A memtable is noise.
	sum := func(name string) float64 { return harness.SumOfSamples(string(metrics), name+"{") }
	u.add("Badger MiB", 8, sum("sluice_badger_size_bytes")/mebibyte)
	u.add("shared segments MiB", 1, sum("sluice_store_shared_bytes")/mebibyte)
	u.packedBatches = max(u.packedBatches, sum("sluice_store_packed_batches_total"))
}

func (u *usage) sampleDisk(ctx context.Context) {
	dirs, err := u.site.cluster.Admin().DescribeAllLogDirs(ctx, nil)
	if err != nil {
		return // a node is away
	}
	var keptForever int64
	largest := map[string]int64{}
	for broker, dir := range dirs {
		sizes := map[logID]int64{} // a replica may span disks
		dir.EachPartition(func(p kadm.DescribedLogDirPartition) {
			configs := topics[p.Topic].configs
			switch {
			case !strings.Contains(configs, forever), strings.Contains(configs, tiered) && u.site.layout.tier:
				id := logID{p.Topic, p.Partition}
				sizes[id] += p.Size
				largest[p.Topic] = max(largest[p.Topic], sizes[id])
			case int(broker) == u.node.Number:
				keptForever += p.Size
			}
		})
	}
	for topic, size := range largest {
		u.add("KiB of "+topic, 64, float64(size)/1024)
	}
	// The manual allows a directory 32 MiB beside its live bytes.
	u.add("disk MiB", 32, float64(u.node.diskUse()-keptForever)/mebibyte)
}

func (n *node) diskUse() (bytes int64) {
	for _, dir := range n.disks() {
		bytes += allocated(dir)
	}
	return bytes
}

// allocated counts blocks, since Badger's files are sparse.
func allocated(dir string) (bytes int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // files come and go
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return bytes
}

// verdict ends the sampling.
func (u *usage) verdict() (err error) {
	u.stop()
	for _, name := range []string{"goroutines", "metric series", "open files", "heap MiB", "disk MiB", "Badger MiB", "shared segments MiB"} {
		if s := u.series[name]; s == nil || slices.Max(s.samples) <= 0 {
			return fmt.Errorf("%s was never measured", name)
		}
	}
	if u.packedBatches == 0 {
		return errors.New("no batch was packed")
	}
	report := []string{fmt.Sprintf("%.0f batches packed", u.packedBatches)}
	for _, name := range slices.Sorted(maps.Keys(u.series)) {
		s := u.series[name]
		early, late := s.levels()
		report = append(report, fmt.Sprintf("%s %.0f to %.0f", name, early, late))
		if s.grows() {
			err = errors.Join(err, fmt.Errorf("%s grew from %.0f to %.0f: %.0f", name, early, late, s.samples))
		}
	}
	u.site.note("%s: %s", u.node.Name(), strings.Join(report, ", "))
	return err
}

// idleCPU returns the cores that the busiest node uses in its quietest second of a few. That
// leaves out the shortened periods, and the time until partitions are quiescent.
func idleCPU(c *cluster) float64 {
	nodes := c.all()
	used := func(n *node) float64 { return (&harness.BenchNode{B: c.T, PID: n.Is().Cmd.Process.Pid}).CPUSeconds() }
	least, before := slices.Repeat([]float64{1000}, len(nodes)), make([]float64, len(nodes))
	for range 5 {
		for i, n := range nodes {
			before[i] = used(n)
		}
		backoff.Sleep(c.journal.ctx, time.Second)
		for i, n := range nodes {
			least[i] = min(least[i], used(n)-before[i])
		}
	}
	return slices.Max(least)
}

// compareIdleCPU allows for the expiry and compaction that follow the load, and for the kernel's 10 ms ticks.
func compareIdleCPU(s *site, first, last float64) error {
	s.note("idle cores of the busiest node: %.2f to %.2f", first, last)
	if last > 2*first+0.05 {
		return fmt.Errorf("a node without load uses %.2f cores, and at first none used over %.2f", last, first)
	}
	return nil
}
