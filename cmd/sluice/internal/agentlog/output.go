// Package agentlog copies what an agent writes to standard error into the log files that its
// Flume installation names.
package agentlog

import (
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/cmd/sluice/internal/agentlog/log4j"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

// maxEarlyBytes bounds what is kept for the files until they are known.
const maxEarlyBytes = 64 << 10

// Output stands for standard error, which gets the same lines with or without files. Lines
// without a level, such as "ready" and the errors of the start, go to the files at any level.
// The files stay open until the process ends.
type Output struct {
	stderr io.Writer

	mu     sync.Mutex
	opened bool
	early  []byte
	// console is stderr, or the log file that stderr is redirected to. That one is not in files.
	console io.Writer
	files   []*file
}

// New returns an Output without files.
func New(stderr io.Writer) *Output { return &Output{stderr: stderr, console: stderr} }

// Stderr is for child processes, which may outlive a pipe.
func (o *Output) Stderr() io.Writer { return o.stderr }

// Options say where an agent's files are named.
type Options struct {
	Agent   string
	ConfDir string
	// Classpath has the values of -C, which are lists with colons.
	Classpath  []string
	Properties map[string]string
	// Level, unless empty, replaces the levels of the files.
	Level string
	// DryRun only says which files would be written.
	DryRun bool
}

// classpath is in flume-ng's order.
func (o Options) classpath() []string {
	entries := []string{o.ConfDir}
	for _, list := range o.Classpath {
		entries = append(entries, filepath.SplitList(list)...)
	}
	return append(entries, filepath.SplitList(os.Getenv("FLUME_CLASSPATH"))...)
}

// Open adds the files, for the loggers that are made after it. Only its first call counts.
func (o *Output) Open(options Options) {
	o.mu.Lock()
	again := o.opened
	o.opened = true
	o.mu.Unlock()
	if again {
		return
	}
	files, notes := log4j.Read(options.classpath(), options.Properties)
	for _, f := range files {
		if !options.DryRun {
			o.add(f, options)
		}
	}
	for _, f := range files {
		cli.SayRedacted(o, "log: %s", f.Path)
	}
	for _, note := range notes {
		cli.SayRedacted(o, "%s", note)
	}
}

func (o *Output) add(spec log4j.File, options Options) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f := &file{File: withLevel(spec, options.Level), warnings: o.stderr, opened: func(*os.File) {}}
	if stderr, ok := o.stderr.(*os.File); ok && writesTo(stderr, f.Path) {
		f.opened = redirector(f.Path, stderr, os.Stdout)
		o.console = f
		return
	}
	if f.HasAgentLines() {
		if !slices.ContainsFunc(o.files, func(other *file) bool { return other.Level <= f.Level }) { // Go has one crash output
			f.opened = func(out *os.File) { _ = debug.SetCrashOutput(out, debug.CrashOptions{}) }
		}
		slog.New(f.handler()).Info("agent starting", "agent", options.Agent, "pid", os.Getpid())
		_, _ = f.Write(o.early)
	}
	o.files = append(o.files, f)
}

func writesTo(stream *os.File, path string) bool {
	is, err := stream.Stat()
	if err != nil || !is.Mode().IsRegular() {
		return false
	}
	log, err := os.Stat(path)
	return err == nil && os.SameFile(is, log)
}

// redirector makes the streams that write to path follow its rotations, and append: after
// "2>FILE" a crash would overwrite earlier lines.
func redirector(path string, streams ...*os.File) func(*os.File) {
	streams = slices.DeleteFunc(streams, func(s *os.File) bool { return !writesTo(s, path) })
	return func(out *os.File) {
		for _, s := range streams {
			_ = unix.Dup2(int(out.Fd()), int(s.Fd())) // else it keeps its file
		}
	}
}

// Write takes lines without a level.
func (o *Output) Write(text []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.opened && len(o.early)+len(text) <= maxEarlyBytes {
		o.early = append(o.early, text...)
	}
	for _, f := range o.files {
		if f.HasAgentLines() {
			_, _ = f.Write(text)
		}
	}
	_, _ = o.console.Write(text) // an error would keep the caller's next lines from the files
	return len(text), nil
}

// Handler logs to standard error from level on, and to each file from its own.
func (o *Output) Handler(level slog.Level) slog.Handler {
	o.mu.Lock()
	defer o.mu.Unlock()
	if f, ok := o.console.(*file); ok {
		level = min(level, f.Level)
	}
	return slog.NewMultiHandler(append(o.fileHandlers(), slog.NewTextHandler(o.console, &slog.HandlerOptions{Level: level}))...)
}

func (o *Output) fileHandlers() (handlers []slog.Handler) {
	for _, f := range o.files {
		handlers = append(handlers, f.handler())
	}
	return handlers
}

// LogExit gives the last lines in the files a time, and a level that a search for ERROR finds.
func (o *Output) LogExit(code int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	level := slog.LevelInfo
	if code != 0 {
		level = slog.LevelError
	}
	slog.New(slog.NewMultiHandler(o.fileHandlers()...)).Log(context.Background(), level, "agent exiting", "code", code, "pid", os.Getpid())
}

// eventPrefix begins the messages of a logger sink.
const eventPrefix = "Event: "

// withLevel applies Options.Level. Events that have a level of their own keep it.
func withLevel(f log4j.File, name string) log4j.File {
	var level slog.Level
	if err := level.UnmarshalText([]byte(name)); err != nil || !f.HasAgentLines() {
		return f
	}
	if f.EventLevel == f.Level {
		f.EventLevel = level
	}
	f.Level = level
	return f
}

func (f *file) handler() slog.Handler {
	return levelFilter{slog.NewTextHandler(f, &slog.HandlerOptions{Level: min(f.Level, f.EventLevel)}), &f.File}
}

// levelFilter applies the two levels of a file.
type levelFilter struct {
	slog.Handler
	file *log4j.File
}

func (h levelFilter) Handle(ctx context.Context, r slog.Record) error {
	lowest := h.file.Level
	if strings.HasPrefix(r.Message, eventPrefix) {
		lowest = h.file.EventLevel
	}
	if r.Level < lowest {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

func (h levelFilter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return levelFilter{h.Handler.WithAttrs(attrs), h.file}
}

func (h levelFilter) WithGroup(name string) slog.Handler {
	return levelFilter{h.Handler.WithGroup(name), h.file}
}

var _ cli.LogFiles = (*Output)(nil)
