// Package exec is the exec source: a record for each line that a command prints.
package exec

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/multiline"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies"
)

// execGrace is how long a command may take to end after SIGTERM.
const execGrace = 2 * time.Second

// execQuiet bounds the last read of a killed command's pipe. A child that has left its
// process group may keep that open, and go on writing.
const execQuiet = 250 * time.Millisecond

// pipeBytes is the default capacity of a pipe on Linux, and at least that of other systems.
var pipeBytes = 16 * os.Getpagesize()

// execProbation is how long a command has to run before the source counts as working:
// a shell starts even if its command is missing.
const execProbation = 100 * time.Millisecond

// execSource runs a command and makes a record of each line that it prints.
// While the channel is full the command waits at its pipe.
type execSource struct {
	api.Problems
	api.Readiness
	log      *slog.Logger
	counters *api.Counters

	argv         []string
	restart      bool
	throttle     time.Duration
	logStdErr    bool
	batchSize    int
	batchTimeout time.Duration
	charset      *charsets.Charset
	joiner       *multiline.Joiner // nil: an event is a line
	joinTimeout  time.Duration
	compat       bool
}

func New(settings topologies.Settings, env api.Env) (api.Source, error) {
	s := &execSource{
		log:          env.Log,
		counters:     env.Counters,
		restart:      settings.Bool("restart"),
		throttle:     settings.Duration("restartThrottle"),
		logStdErr:    settings.Bool("logStdErr"),
		batchSize:    max(1, settings.Int("batchSize")),
		batchTimeout: settings.Duration("batchTimeout"),
		joiner:       multiline.ForStream(settings),
		joinTimeout:  multiline.Timeout(settings),
		compat:       env.Compat,
	}
	if !env.AllowExec {
		return nil, fmt.Errorf("%s: exec sources are disabled; start the node with --allow-exec", settings.Name())
	}
	command := settings.String("command")
	if shell := settings.List("shell"); len(shell) > 0 {
		s.argv = append(shell, command)
	} else {
		s.argv = strings.Fields(command) // there is no quoting
	}
	if strings.TrimSpace(command) == "" {
		settings.Fail("command", "is missing: set the command to run")
	}
	var err error
	if s.charset, err = charsets.Lookup(settings.String("charset")); err != nil {
		settings.Fail("charset", err.Error())
	}
	return s, settings.Err()
}

func (s *execSource) Settled(api.Checkpoint) {}

func (s *execSource) Run(ctx context.Context, out api.Out) error {
	for ctx.Err() == nil {
		err := s.runOnce(ctx, out)
		switch {
		case ctx.Err() != nil:
			return nil
		case !s.restart && err != nil:
			return fmt.Errorf("run %q: %w", s.argv[0], err)
		case !s.restart:
			return nil
		case err != nil:
			s.Report("command", fmt.Errorf("run %q: %w", s.argv[0], err))
			s.SetReady()
			s.log.Error("cannot start command; retrying", "command", s.argv[0], "err", err, "after", s.throttle)
		}
		backoff.Sleep(ctx, s.throttle)
	}
	return nil
}

// runOnce runs the command to its end. The error is that it could not be
// started; how it ended is only logged.
func (s *execSource) runOnce(ctx context.Context, out api.Out) error {
	stdout, childOut, err := os.Pipe()
	if err != nil {
		return err
	}
	defer stdout.Close()
	stderr, childErr, err := os.Pipe()
	if err != nil {
		childOut.Close()
		return err
	}
	cmd := exec.Command(s.argv[0], s.argv[1:]...)
	cmd.Stdout, cmd.Stderr = childOut, childErr
	// A group of its own, so that what a shell has started ends with it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	// Nothing is written there, and it stays open to the end, as in Java.
	_, err = cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	childOut.Close()
	childErr.Close()
	if err != nil {
		stderr.Close()
		return err
	}
	// Arguments are not logged: they may hold a password in any form.
	s.log.Info("command started", "command", s.argv[0], "pid", cmd.Process.Pid)
	settled := make(chan struct{})
	probation := time.AfterFunc(execProbation, func() {
		defer api.Recover(ctx)
		defer close(settled)
		s.Report("command", nil)
		s.SetReady()
	})
	errorsRead := make(chan struct{})
	go func() { defer api.Recover(ctx); defer close(errorsRead); s.readErrors(stderr) }()

	// What is on its way when the source is stopped may still be stored.
	storing, cancel := context.WithCancel(context.WithoutCancel(finish.Context(ctx)))
	grace, endGrace := context.WithCancel(context.WithoutCancel(ctx))
	defer endGrace()
	grace, abort := finish.Allow(grace)
	defer abort()
	p := &execProcess{paced: finish.Context(grace), pid: cmd.Process.Pid, ended: make(chan struct{}), stopped: make(chan struct{})}
	go func() {
		defer api.Recover(ctx)
		p.stopWith(ctx, func() {
			stdout.SetReadDeadline(time.Now().Add(execQuiet))
			endGrace()
			_ = task.Wait(finish.Context(ctx), p.ended)
			abort()
			cancel()
		})
	}()

	rest, storing := s.readLines(ctx, storing, p, stdout, out)
	interrupted := ctx.Err() != nil
	err = cmd.Wait()
	p.reaped.Store(true)
	s.pushLast(storing, rest, out, interrupted || diedOfSignal(cmd.ProcessState))
	close(p.ended)
	<-p.stopped
	cancel()
	stderr.Close()
	<-errorsRead
	s.log.Info("command exited", "command", s.argv[0], "state", cmd.ProcessState.String(), "err", err)
	if !probation.Stop() {
		<-settled
	}
	if err != nil {
		err = fmt.Errorf("command %q failed: %w", s.argv[0], err)
	}
	if s.Report("command", err); s.restart {
		s.SetReady()
	}
	return nil
}

// execProcess ends a command and all it has started.
type execProcess struct {
	pid     int
	reaped  atomic.Bool // the pid may belong to somebody else
	killed  atomic.Bool
	ended   chan struct{}
	stopped chan struct{} // stopWith is over
	// paced is for the output of a command that goes on after SIGTERM: that waits for room until the kill.
	paced context.Context
}

// stopWith ends the process when ctx ends: politely, then not, then cut tells
// those who still wait for it.
func (p *execProcess) stopWith(ctx context.Context, cut func()) {
	defer close(p.stopped)
	if task.Wait(ctx, p.ended) == nil {
		return
	}
	p.signal(syscall.SIGTERM)
	if task.WaitAtMost(p.ended, execGrace) {
		return
	}
	p.signal(syscall.SIGKILL)
	p.killed.Store(true)
	cut()
	<-p.ended
}

func (p *execProcess) signal(sig syscall.Signal) {
	if !p.reaped.Load() {
		// The group may be gone: then there is nothing to end.
		_ = syscall.Kill(-p.pid, sig)
	}
}

// readErrors empties the command's standard error, lest it waits there.
func (s *execSource) readErrors(r io.Reader) {
	lines := bufio.NewReaderSize(r, 64<<10)
	for {
		line, _, err := lines.ReadLine()
		if err != nil {
			return
		}
		if s.logStdErr {
			s.log.Info("command stderr", "line", string(line))
		}
	}
}

// readLines stores the lines of the command until its end. It returns the collector with a last
// line that has no newline, if there is one, and the context in which to store that.
func (s *execSource) readLines(ctx, storing context.Context, p *execProcess, r *os.File, out api.Out) (*lineCollector, context.Context) {
	c := newLineCollector(s)
	pushed := time.Now()
	quiet := pushed // since when the pipe has been waited on in vain
	push := func() {
		s.push(storing, c, out)
		pushed = time.Now()
		quiet = pushed
	}
	buf := make([]byte, pipeBytes)
	sinceStop := 0 // bytes
	for {
		due := c.joinDeadline(quiet)
		if c.count() > 0 && (due.IsZero() || pushed.Add(s.batchTimeout).Before(due)) {
			due = pushed.Add(s.batchTimeout)
		}
		if ctx.Err() != nil {
			due = time.Now().Add(execQuiet)
		}
		killed := p.killed.Load()
		r.SetReadDeadline(due)
		n, err := r.Read(buf)
		if ctx.Err() != nil {
			sinceStop += n
		}
		if sinceStop > 2*pipeBytes {
			storing = p.paced
		}
		for rest := buf[:n]; len(rest) > 0; {
			if rest = c.feed(rest, s.batchSize); c.full(s.batchSize) {
				push()
			}
		}
		late := errors.Is(err, os.ErrDeadlineExceeded)
		if n > 0 {
			quiet = time.Now()
		} else if due := c.joinDeadline(quiet); !due.IsZero() && !time.Now().Before(due) {
			c.flushJoined()
			push()
		}
		if c.count() > 0 && time.Since(pushed) >= s.batchTimeout {
			push()
		}
		if killed || err != nil && !late {
			break
		}
	}
	if !c.inLine() {
		c.end()
	}
	for c.count() > 0 {
		push()
	}
	return c, storing
}

// pushLast stores a last line without newline. If the command was killed, the rest of that line
// died with it, and the event says so.
func (s *execSource) pushLast(storing context.Context, c *lineCollector, out api.Out, killed bool) {
	if killed && c.inLine() {
		c.truncated = true
		s.counters.Truncated.Add(1)
		s.log.Warn("command was ended within a line; its last event has the header truncated", "command", s.argv[0])
	}
	c.end()
	for c.count() > 0 {
		s.push(storing, c, out)
	}
}

// diedOfSignal also knows how a shell reports that of its child.
func diedOfSignal(state *os.ProcessState) bool { return state.ExitCode() < 0 || state.ExitCode() > 128 }

// push hands the lines collected over, however long the channel is full. It does
// not wait until they are on disk: nobody is told, and the next lines come
// meanwhile. Only when the source is being stopped it gives up, and counts what is
// lost.
func (s *execSource) push(storing context.Context, c *lineCollector, out api.Out) {
	n := min(c.count(), s.batchSize)
	if !batching.EmitOrDrop(storing, out, c.batch(n), false, s.counters) {
		s.log.Warn("command output lost: the source stopped before the channel accepted it", "lines", n)
	}
	c.drop(n)
}
