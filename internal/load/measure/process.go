// Package measure is what the benchmarks share: load for sources, latency percentiles, a
// process sampler, and one timed and checked run of an agent. It knows a server only by its
// protocol and its process, so it measures sluice and its peers alike.
package measure

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

// Processes are pids to sample. One that has exited counts as zero, and so do all outside Linux.
type Processes []int

const ticksPerSecond = 100 // in /proc

// tree is pid and all processes below it.
func tree(pid int) Processes {
	pids := Processes{pid}
	for i := 0; i < len(pids); i++ {
		for _, file := range threads(pids[i], "children") {
			for _, child := range numbersAfter(file, "") {
				pids = append(pids, int(child))
			}
		}
	}
	return pids
}

// CPU is user and system time in seconds, by the processes' clocks: /proc has hundredths only.
func (ps Processes) CPU() (seconds float64) {
	for _, pid := range ps {
		var t unix.Timespec
		if unix.ClockGettime(int32(^pid<<3|2), &t) == nil { // as clock_getcpuclockid(3) makes the id
			seconds += float64(t.Nano()) / 1e9
		}
	}
	return seconds
}

// ChildrenCPU is the seconds of the children that they have waited for.
func (ps Processes) ChildrenCPU() (seconds float64) {
	for _, pid := range ps {
		if f := numbersAfter(fmt.Sprintf("/proc/%d/stat", pid), ") "); len(f) > 14 {
			seconds += (f[13] + f[14]) / ticksPerSecond
		}
	}
	return seconds
}

// JITCPU is the seconds of the JVMs' compiler threads.
func (ps Processes) JITCPU() (seconds float64) {
	for _, pid := range ps {
		for _, file := range threads(pid, "stat") {
			if f := numbersAfter(file, "CompilerThre) "); len(f) > 12 {
				seconds += (f[11] + f[12]) / ticksPerSecond
			}
		}
	}
	return seconds
}

// PeakRSS is the sum of the most bytes that each had resident.
func (ps Processes) PeakRSS() float64 { return ps.sum("status", "VmHWM:") * 1024 }

// Anonymous is the resident bytes that no file backs.
func (ps Processes) Anonymous() float64 { return ps.sum("status", "RssAnon:") * 1024 }

// DiskRead is the bytes that the processes have caused to be read from storage.
func (ps Processes) DiskRead() float64 { return ps.sum("io", "read_bytes:") }

// DiskWritten is the bytes that they have caused to be written to storage, counted when a page gets dirty.
func (ps Processes) DiskWritten() float64 { return ps.sum("io", "\nwrite_bytes:") }

// Read is the bytes that system calls have read for them, and for the children that they have waited for.
func (ps Processes) Read() float64 { return ps.sum("io", "rchar:") }

func (ps Processes) sum(file, field string) (sum float64) {
	for _, pid := range ps {
		sum += firstAfter(fmt.Sprintf("/proc/%d/%s", pid, file), field)
	}
	return sum
}

// OwnCPU is the user and system time of this process, on any system.
func OwnCPU() time.Duration {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u) // it fails only for bad arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// MachineCPU is the seconds that all cores were busy.
func MachineCPU() (seconds float64) {
	if f := numbersAfter("/proc/stat", "cpu "); len(f) > 7 {
		seconds = (f[0] + f[1] + f[2] + f[5] + f[6] + f[7]) / ticksPerSecond // all but idle and iowait
	}
	return seconds
}

func threads(pid int, file string) []string {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/%s", pid, file)) // the pattern is valid
	return files
}

// numbersAfter are the fields between mark and the end of its line. What is no number is 0.
func numbersAfter(file, mark string) (numbers []float64) {
	text, _ := os.ReadFile(file) // the process may have exited
	_, rest, _ := strings.Cut(string(text), mark)
	line, _, _ := strings.Cut(rest, "\n")
	for field := range strings.FieldsSeq(line) {
		n, _ := strconv.ParseFloat(field, 64)
		numbers = append(numbers, n)
	}
	return numbers
}

func firstAfter(file, mark string) float64 { return append(numbersAfter(file, mark), 0)[0] }

// Latencies is the distribution of some durations. It keeps each, so percentiles are exact.
type Latencies []time.Duration

// Millis is a percentile in milliseconds, or 0 without samples. 100 is the maximum.
func (l Latencies) Millis(percentile int) float64 {
	if len(l) == 0 {
		return 0
	}
	slices.Sort(l)
	return float64(l[min(len(l)*percentile/100, len(l)-1)]) / float64(time.Millisecond)
}

// Spread is the median and the range of some runs.
type Spread struct{ Median, Min, Max float64 }

// SpreadOf takes one value from each run. It is zero without runs.
func SpreadOf[R any](runs []R, metric func(R) float64) Spread {
	n := len(runs)
	if n == 0 {
		return Spread{}
	}
	all := make([]float64, n)
	for i, r := range runs {
		all[i] = metric(r)
	}
	slices.Sort(all)
	return Spread{(all[(n-1)/2] + all[n/2]) / 2, all[0], all[n-1]}
}

// Process is a server under measurement, in a process group of its own.
type Process struct {
	PID    int
	cmd    *exec.Cmd
	exited chan struct{} // closed once err is set
	err    error
}

// Start runs command in dir with its output appended to logFile, and calls fail when it exits.
// The caller must call Stop.
func Start(command []string, dir, logFile string, fail context.CancelCauseFunc) (*Process, error) {
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }() // the child has its own descriptor
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = dir, log, log, processAttr()
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", command[0], err)
	}
	p := &Process{PID: cmd.Process.Pid, cmd: cmd, exited: make(chan struct{})}
	task.Go(task.Owner(fail), func() {
		defer close(p.exited)
		p.err = cmd.Wait()
		fail(fmt.Errorf("%s exited (%v)", filepath.Base(command[0]), cmd.ProcessState))
	})
	return p, nil
}

// Stop sends SIGTERM, kills what is left of the group after grace, and returns how the process exited.
func (p *Process) Stop(grace time.Duration) error {
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // it may have exited
	task.WaitAtMost(p.exited, grace)
	p.Kill()
	return p.err
}

// Kill sends SIGKILL to the group, and waits for the process.
func (p *Process) Kill() {
	_ = syscall.Kill(-p.PID, syscall.SIGKILL) // it may have exited
	<-p.exited
}

// Usage is what a process and all below it have used.
type Usage struct {
	CPU               float64 // seconds
	PeakRSS, PeakAnon int64   // bytes
}

const sampleEvery = 20 * time.Millisecond

// watch samples the process and all below it until stop is called.
func (p *Process) watch() (stop func() Usage) {
	var u Usage
	cpu := map[int]float64{} // a child that has exited keeps its last sample
	sample := func() {
		pids := tree(p.PID)
		u.PeakRSS, u.PeakAnon = max(u.PeakRSS, int64(pids.PeakRSS())), max(u.PeakAnon, int64(pids.Anonymous()))
		for _, pid := range pids {
			more := max(Processes{pid}.CPU()-cpu[pid], 0)
			cpu[pid], u.CPU = cpu[pid]+more, u.CPU+more
		}
	}
	stopSampling := task.Background(context.Background(), func(ctx context.Context) {
		for backoff.Sleep(ctx, sampleEvery) {
			sample()
		}
		sample()
	})
	return func() Usage {
		stopSampling()
		return u
	}
}
