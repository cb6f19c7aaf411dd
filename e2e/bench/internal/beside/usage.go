package beside

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/load/measure"
)

func syncDisk(dir string) error { return withFile(dir, measure.SyncDisk) }

func withFile(path string, do func(*os.File) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(do(f), f.Close())
}

// settle keeps one run's dirty pages, deletions and compilations out of the next. The
// first time it also resets the servers' peak RSS, and notes how busy the machine is.
func (c *client) settle() error {
	const (
		step      = 250 * time.Millisecond
		idleCores = 0.1
	)
	var busy float64
	for range 12 {
		if err := syncDisk(c.Dir); err != nil {
			return err
		}
		servers, machine := c.All.CPU(), measure.MachineCPU()
		time.Sleep(step)
		busy = (measure.MachineCPU() - machine) / step.Seconds()
		if c.All.CPU()-servers < idleCores*step.Seconds() {
			break
		}
	}
	if _, again := c.values["busy_cores"]; again {
		return nil
	}
	c.values["busy_cores"] = busy
	for _, pid := range c.Measured {
		if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0); err != nil {
			return fmt.Errorf("reset the peak RSS: %w", err)
		}
	}
	return nil
}

const (
	quietBytes = 256 << 10 // a second: an idle node still writes heartbeats and checkpoints
	quietSpans = 20        // bounds the wait for a quiet server
)

// awaitQuiet returns when the servers have written next to nothing for span.
func awaitQuiet(ctx context.Context, servers measure.Processes, span time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, runLimit+quietSpans*span)
	defer cancel()
	for since := time.Now(); time.Since(since) < span; {
		before := servers.DiskWritten()
		if !backoff.Sleep(ctx, time.Second) {
			return fmt.Errorf("wait for the server to stop writing: %w", ctx.Err())
		}
		if servers.DiskWritten()-before > float64(quietBytes*len(servers)) {
			since = time.Now()
		}
	}
	return nil
}

// stopwatch holds the clocks at the start of a measurement.
type stopwatch struct {
	servers             measure.Processes
	began               time.Time
	server, client, jit float64
	written             float64
}

func (c *client) stopwatch() stopwatch {
	return stopwatch{servers: c.Measured, written: c.Measured.DiskWritten(), jit: c.Measured.JITCPU(), server: c.Measured.CPU(), client: measure.OwnCPU().Seconds(), began: time.Now()}
}

func (w stopwatch) serverCPU() float64 { return w.servers.CPU() - w.server }

func (w stopwatch) diskWritten() float64 { return w.servers.DiskWritten() - w.written }

// jitShare is high if the JVM was not warm.
func (w stopwatch) jitShare() float64 { return (w.servers.JITCPU() - w.jit) / w.serverCPU() }

// A run that reaches one of these includes the server's background work. Whole records fall just short of 4 GB.
const (
	sustainedSeconds = 20
	sustainedGB      = 3.99
)

func (c *client) throughput(w stopwatch, name string, records int) {
	took, gb := time.Since(w.began).Seconds(), float64(records*c.Size)/1e9
	if name == "produce" && took < sustainedSeconds && gb < sustainedGB {
		c.values["burst"] = 1
	}
	c.values[name+"_mbs"] = gb * 1e3 / took
	c.values[name+"_cpu"] = w.serverCPU() / gb
	c.values[name+"_client_cpu"] = (measure.OwnCPU().Seconds() - w.client) / gb
}
