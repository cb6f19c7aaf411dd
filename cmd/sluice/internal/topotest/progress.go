package topotest

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// How often progress is shown: on a terminal in place, and in a log as a new line.
const (
	progressTerminal = 200 * time.Millisecond
	progressLog      = 10 * time.Second
)

// progress shows what one test is doing.
type progress struct {
	w    io.Writer
	name string
	end  func()

	mu     sync.Mutex
	text   string
	faults map[string]int // in effect
}

func startProgress(w io.Writer, name string) *progress {
	p := &progress{w: w, name: name, text: "starting", faults: map[string]int{}}
	p.end = task.Background(context.Background(), p.show)
	return p
}

func (p *progress) set(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.text = text
}

func (p *progress) fault(name string, change int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.faults[name] += change; p.faults[name] == 0 {
		delete(p.faults, name)
	}
}

func (p *progress) line() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	parts := append([]string{p.text}, slices.Sorted(maps.Keys(p.faults))...)
	return terminal.Escape(fmt.Sprintf("  ...    %.40s: %s", p.name, strings.Join(parts, ", ")))
}

func (p *progress) show(ctx context.Context) {
	interval, inPlace := progressLog, terminal.IsTerminal(p.w)
	if inPlace {
		interval = progressTerminal
		defer func() { _, _ = io.WriteString(p.w, "\r\x1b[K") }()
	}
	for range task.Ticks(ctx.Done(), interval) {
		if inPlace {
			_, _ = fmt.Fprintf(p.w, "\r\x1b[K%.*s", terminal.Columns(p.w, 80)-1, p.line())
		} else {
			_, _ = fmt.Fprintln(p.w, p.line())
		}
	}
}
