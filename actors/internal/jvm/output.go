package jvm

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies"
)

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
