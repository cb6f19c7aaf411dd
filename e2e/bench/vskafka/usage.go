//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// processes are pids. One that has exited counts as zero here; comparison.measure then discards the run.
type processes []int

const ticksPerSecond = 100 // in /proc

// cpu is user and system time in seconds, by the processes' clocks: /proc has hundredths only.
func (ps processes) cpu() (seconds float64) {
	for _, pid := range ps {
		var t unix.Timespec
		if unix.ClockGettime(int32(^pid<<3|2), &t) == nil { // as clock_getcpuclockid(3) makes the id
			seconds += float64(t.Nano()) / 1e9
		}
	}
	return seconds
}

// jitCPU is the time of the JVMs' compiler threads.
func (ps processes) jitCPU() (seconds float64) {
	for _, pid := range ps {
		tasks, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid)) // the pattern is valid
		for _, task := range tasks {
			if f := fieldsAfter(task, "CompilerThre) "); len(f) > 12 {
				seconds += (number(f[11]) + number(f[12])) / ticksPerSecond
			}
		}
	}
	return seconds
}

// memory is a field of /proc/PID/status, in MB.
func (ps processes) memory(field string) float64 { return ps.sum("status", field) * 1024 / 1e6 }

// diskRead is the bytes that the processes have caused to be read from storage.
func (ps processes) diskRead() float64 { return ps.sum("io", "read_bytes:") }

func (ps processes) sum(file, field string) (sum float64) {
	for _, pid := range ps {
		if f := fieldsAfter(fmt.Sprintf("/proc/%d/%s", pid, file), field); len(f) > 0 {
			sum += number(f[0])
		}
	}
	return sum
}

func fieldsAfter(file, mark string) []string {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil
	}
	_, rest, _ := strings.Cut(string(text), mark)
	return strings.Fields(rest)
}

// number reads digits that the kernel wrote or a regular expression matched.
func number(digits string) float64 {
	v, _ := strconv.ParseFloat(digits, 64)
	return v
}

func machineCPU() (seconds float64) {
	if f := fieldsAfter("/proc/stat", "cpu "); len(f) > 7 {
		for _, i := range []int{0, 1, 2, 5, 6, 7} { // all but idle and iowait
			seconds += number(f[i]) / ticksPerSecond
		}
	}
	return seconds
}

func syncDisk(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(d.Fd())), d.Close())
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
		servers, machine := c.All.cpu(), machineCPU()
		time.Sleep(step)
		busy = (machineCPU() - machine) / step.Seconds()
		if c.All.cpu()-servers < idleCores*step.Seconds() {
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

// stopwatch holds the clocks at the start of a measurement.
type stopwatch struct {
	servers             processes
	began               time.Time
	server, client, jit float64
}

func (c *client) stopwatch() stopwatch {
	return stopwatch{servers: c.Measured, jit: c.Measured.jitCPU(), server: c.Measured.cpu(), client: ownCPU(), began: time.Now()}
}

func ownCPU() float64 { return processes{os.Getpid()}.cpu() }

func (w stopwatch) serverCPU() float64 { return w.servers.cpu() - w.server }

// jitShare is high if the JVM was not warm.
func (w stopwatch) jitShare() float64 { return (w.servers.jitCPU() - w.jit) / w.serverCPU() }

func (c *client) throughput(w stopwatch, name string, records int) {
	took, gb := time.Since(w.began).Seconds(), float64(records*c.Size)/1e9
	c.values[name+"_mbs"] = gb * 1e3 / took
	c.values[name+"_cpu"] = w.serverCPU() / gb
	c.values[name+"_client_cpu"] = (ownCPU() - w.client) / gb
}
