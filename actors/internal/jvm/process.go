package jvm

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

const (
	// startMin is the least time that a JVM and a plugin get to start, whatever the timeout.
	startMin = time.Minute
	// exitMax is how long a JVM gets to run its shutdown hooks, or to show its threads.
	exitMax = 2 * time.Second
	// statusOutOfMemory is the host's exit status when the heap has no room for a report.
	statusOutOfMemory = 86
)

// ErrClosed is the error of a call to a JVM that was stopped on purpose.
var ErrClosed = errors.New("the JVM was stopped")

// Process is a running JVM. It is safe for concurrent use.
type Process struct {
	config  Config
	child   *child
	output  *output
	threads chan string // the answer to a request for the stacks

	failing context.Context // ends with the reason why the JVM must go
	fail    context.CancelCauseFunc
	exiting atomic.Bool // Close has asked it to
	done    chan struct{}
	err     error // once done

	writing  sync.Mutex
	mu       sync.Mutex
	lastID   uint32 // of calls and objects
	calls    map[uint32]chan frame
	handlers map[uint32]Handler // by object
}

// errExited is why a JVM must go that has ended by itself.
var errExited = errors.New("exited")

// Start starts a JVM and waits until the host answers. ctx only bounds that wait.
func Start(ctx context.Context, config Config) (*Process, error) {
	host, err := installHost()
	if err != nil {
		return nil, fmt.Errorf("cannot unpack sluice's Java host: %w; set TMPDIR to a writable directory", err)
	}
	args, properties := arguments(config.Runtime, host)
	secrets := config.Secrets[:len(config.Secrets):len(config.Secrets)]
	for name, value := range properties {
		if topologies.IsSecret(name) && len(value) >= secretMin {
			secrets = append(secrets, value)
		}
	}
	child, err := startChild(config.Runtime.Java, args)
	if err != nil {
		return nil, err
	}
	p := &Process{
		config: config, child: child, output: newOutput(config.Log, secrets), threads: make(chan string, 1),
		done: make(chan struct{}), calls: map[uint32]chan frame{}, handlers: map[uint32]Handler{},
	}
	p.failing, p.fail = context.WithCancelCause(context.Background())
	task.Go(p.crashed, p.run)

	level := slog.LevelDebug
	for level < slog.LevelError && !config.Log.Enabled(ctx, level) {
		level += slog.LevelInfo - slog.LevelDebug
	}
	var version string
	err = p.call(ctx, 0, opHello, p.startTimeout(), func(e *Encoder) {
		e.Int(int(level))
		e.Map(properties)
	}, func(d *Decoder) { version = d.Text() })
	if err != nil {
		p.Kill()
		return nil, err
	}
	config.Log.Info("JVM started", "pid", child.pid, "java", version)
	return p, nil
}

func (p *Process) startTimeout() time.Duration {
	if p.config.Timeout == 0 {
		return 0
	}
	return max(p.config.Timeout, startMin)
}

// PID is the JVM's process id.
func (p *Process) PID() int { return p.child.pid }

// Done is closed when the JVM has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Err is nil while the JVM runs, and then ErrClosed or an *Error.
func (p *Process) Err() error {
	if task.Closed(p.done) {
		return p.err
	}
	return nil
}

// Close ends the JVM, and gives its shutdown hooks exitMax. It does not close the objects.
func (p *Process) Close() {
	overdue := time.AfterFunc(exitMax, func() { p.fail(ErrClosed) })
	defer overdue.Stop()
	p.exiting.Store(true)
	_ = p.call(context.Background(), 0, opExit, 0, nil, nil) // the JVM's end is the answer
	p.Kill()
}

// Kill ends the JVM at once.
func (p *Process) Kill() {
	p.fail(ErrClosed)
	<-p.done
}

// crashed owns the goroutines that serve the JVM: a panic ends it, and its plugin starts another.
func (p *Process) crashed(err error) { task.Logged(p.config.Log, "Java plugin", p.fail)(err) }

// run lasts as long as the JVM, and finds out why it ended.
func (p *Process) run() {
	defer close(p.done)
	var readers sync.WaitGroup
	readers.Go(task.Guard(p.crashed, func() { p.output.copyLines("stdout", p.child.stdout) }))
	readers.Go(task.Guard(p.crashed, func() { p.output.copyLines("stderr", p.child.stderr) }))
	readers.Go(task.Guard(p.crashed, func() { p.fail(p.receive()) }))
	select {
	case <-p.child.exited:
	case <-p.failing.Done():
		if errors.Is(context.Cause(p.failing), errExited) {
			task.WaitAtMost(p.child.exited, exitMax) // for its own exit status
		}
	}
	p.child.kill()
	// A process that has left the JVM's group may keep the pipes open.
	overdue := time.AfterFunc(exitMax, p.child.closePipes)
	readers.Wait()
	overdue.Stop()
	p.child.closePipes()
	p.output.flush()
	if p.err = context.Cause(p.failing); errors.Is(p.err, errExited) {
		p.err = p.exitError()
	}
}

func (p *Process) exitError() error {
	summary, lines := "the JVM ended ("+p.child.state.String()+")", p.output.lastLines()
	switch code := p.child.state.ExitCode(); {
	case code == 0 && p.exiting.Load():
		return ErrClosed
	case code == statusOutOfMemory:
		summary = "java.lang.OutOfMemoryError ended the JVM"
	case code == 1 && len(lines) > 0 && len(lines) <= 4: // how java refuses its options
		summary += ": " + strings.Join(lines, " ")
	}
	if len(lines) == 0 {
		return p.newError(summary, "", true)
	}
	return p.newError(summary, "the JVM's last output:\n"+strings.Join(lines, "\n"), true)
}

// receive handles the JVM's frames, and returns why there are no more.
func (p *Process) receive() error {
	r := bufio.NewReaderSize(p.child.from, 32<<10)
	var header [headerSize]byte
	for {
		f, err := readFrame(r, &header)
		if errors.Is(err, errMalformed) {
			return p.newError(err.Error(), "", true)
		}
		if err != nil {
			return errExited
		}
		d := &Decoder{in: binread.New(f.payload)}
		switch f.kind {
		case frameReply, frameFailure:
			p.deliver(f)
			continue
		case frameCall:
			task.Go(p.crashed, func() { p.serve(f) })
			continue
		case frameLog:
			p.output.write(slog.Level(d.Int()), "slf4j", d.Text())
		case frameFatal:
			fatal := p.readError(d)
			fatal.Fatal = true
			p.fail(fatal)
		case frameCounters:
			if p.config.counters != nil {
				p.config.counters(d)
			}
		case frameThreads:
			select {
			case p.threads <- d.Text():
			default:
			}
		}
		record.PutBuffer(f.payload)
	}
}

// hung kills a JVM whose plugin has not done what in time, and keeps the stacks of its threads.
func (p *Process) hung(what string, timeout time.Duration) {
	var stacks string
	if _, err := p.child.stdin.Write([]byte{0}); err == nil {
		select {
		case stacks = <-p.threads:
		case <-p.failing.Done():
		case <-time.After(exitMax):
		}
	}
	p.fail(p.newError(fmt.Sprintf("the plugin hangs: %s for %v; if it needs longer, raise its %s (ms; 0 is no limit)", what, timeout, TimeoutProperty), stacks, true))
}

// Limits of what one JVM adds to the log.
const (
	outputLines  = 1000 // per outputWindow
	outputBytes  = 1 << 20
	outputWindow = 10 * time.Second
	lineMax      = 8 << 10
	tailLines    = 20 // kept to explain an exit
)

// output writes what a JVM prints and logs to sluice's log.
type output struct {
	log     *slog.Logger
	secrets *strings.Replacer

	mu           sync.Mutex
	since        time.Time // the start of the window
	lines, bytes int       // logged in it
	omitted      int
	tail         []string
}

func newOutput(log *slog.Logger, secrets []string) *output {
	var pairs []string
	// Longest first, in case one secret begins with another.
	for _, s := range slices.SortedFunc(slices.Values(secrets), func(a, b string) int { return cmp.Compare(len(b), len(a)) }) {
		pairs = append(pairs, s, "***")
	}
	return &output{log: log, secrets: strings.NewReplacer(pairs...)}
}

func (o *output) mask(text string) string { return topologies.Redact(o.secrets.Replace(text)) }

// copyLines logs each line of a stream until it ends, truncated to lineMax.
func (o *output) copyLines(from string, r io.Reader) {
	lines := bufio.NewReaderSize(r, lineMax)
	for continued := false; ; {
		line, more, err := lines.ReadLine()
		if err != nil {
			return
		}
		if !continued && len(line) > 0 {
			o.printed(from, string(line))
		}
		continued = more
	}
}

// levels are the first words of the lines that the host's Log4j settings give.
var levels = map[string]slog.Level{
	"WARN": slog.LevelWarn, "ERROR": slog.LevelError, "FATAL": slog.LevelError,
	"SLF4J:": slog.LevelDebug, // that it found the host's binding beside Flume's
}

func (o *output) printed(from, line string) {
	word, _, _ := strings.Cut(line, " ")
	if word != "SLF4J:" {
		o.mu.Lock()
		o.tail = append(o.tail[max(0, len(o.tail)-tailLines+1):], line)
		o.mu.Unlock()
	}
	o.write(levels[word], from, line)
}

func (o *output) write(level slog.Level, from, text string) {
	if o.log.Enabled(context.Background(), level) && o.admit(len(text)) {
		o.log.Log(context.Background(), level, "Java plugin output", "from", from, "text", o.mask(text))
	}
}

func (o *output) admit(size int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.since) >= outputWindow {
		o.since, o.lines, o.bytes = time.Now(), 0, 0
	}
	if o.lines >= outputLines || o.bytes >= outputBytes {
		if o.omitted++; o.omitted == 1 {
			time.AfterFunc(outputWindow-time.Since(o.since), task.Guard(task.Logged(o.log, "Java output"), o.flush))
		}
		return false
	}
	o.lines++
	o.bytes += size
	return true
}

// flush says how many lines were left out.
func (o *output) flush() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.omitted > 0 {
		o.log.Warn("Java plugin prints too much; lines were left out of the log", "lines", o.omitted)
		o.omitted = 0
	}
}

func (o *output) lastLines() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.tail)
}
