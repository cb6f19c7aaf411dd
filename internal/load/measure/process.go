package measure

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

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
