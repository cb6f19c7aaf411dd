package diagnostics

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
)

const (
	logBytesMax = 1 << 20
	lineMax     = 16 << 10 // enough for most stacks
)

// eventPrefix begins the messages of the logger sink.
const eventPrefix = "Event: "

// dataKeys are the attributes that quote data: the stderr of an exec source, the
// output of a Java plugin, and the value of a header.
var dataKeys = []string{"line", "text", "value"}

// Log keeps the newest lines of a node's log in memory, without events. The zero value is ready for use.
type Log struct {
	mu      sync.Mutex
	lines   []string
	bytes   int
	dropped int64
}

// RecentLog is what a Log holds.
type RecentLog struct {
	Lines   []string `json:"lines"`
	Dropped int64    `json:"dropped"`
}

// Tee returns a handler that passes records on to next, and keeps those that next is enabled for.
func (l *Log) Tee(next slog.Handler) slog.Handler {
	return tee{next, slog.NewTextHandler(lineWriter{l}, &slog.HandlerOptions{ReplaceAttr: withoutData})}
}

// Recent returns the lines, oldest first.
func (l *Log) Recent() RecentLog {
	l.mu.Lock()
	defer l.mu.Unlock()
	return RecentLog{append([]string{}, l.lines...), l.dropped}
}

func (l *Log) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines, l.bytes = append(l.lines, line), l.bytes+len(line)
	for l.bytes > logBytesMax {
		l.bytes -= len(l.lines[0])
		l.lines[0], l.lines = "", l.lines[1:]
		l.dropped++
	}
}

// lineWriter relies on slog's handlers to write each record with one call.
type lineWriter struct{ log *Log }

func (w lineWriter) Write(record []byte) (int, error) {
	if len(record) > lineMax {
		w.log.add(strings.ToValidUTF8(string(record[:lineMax]), "") + "…")
	} else {
		w.log.add(strings.TrimSuffix(string(record), "\n"))
	}
	return len(record), nil
}

func withoutData(_ []string, a slog.Attr) slog.Attr {
	if a.Value.Kind() == slog.KindString && slices.Contains(dataKeys, a.Key) {
		return slog.String(a.Key, "(omitted)")
	}
	return a
}

type tee struct{ next, kept slog.Handler }

func (t tee) Enabled(ctx context.Context, level slog.Level) bool { return t.next.Enabled(ctx, level) }

func (t tee) Handle(ctx context.Context, r slog.Record) error {
	if !strings.HasPrefix(r.Message, eventPrefix) {
		_ = t.kept.Handle(ctx, r) // lineWriter does not fail
	}
	return t.next.Handle(ctx, r)
}

func (t tee) WithAttrs(attrs []slog.Attr) slog.Handler {
	return tee{t.next.WithAttrs(slices.Clone(attrs)), t.kept.WithAttrs(attrs)} // a handler owns its slice
}

func (t tee) WithGroup(name string) slog.Handler {
	return tee{t.next.WithGroup(name), t.kept.WithGroup(name)}
}
