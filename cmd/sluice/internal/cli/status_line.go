package cli

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

const (
	logEvery    = 5 * time.Second // without a terminal
	statusWidth = 79              // a line that wraps cannot be redrawn
	clearLine   = "\r\x1b[K"
)

// StatusLine is redrawn on a terminal, and printed now and then elsewhere.
type StatusLine struct {
	live bool
	done chan struct{}

	mu     sync.Mutex
	out    io.Writer
	status func() string // nil: none
}

// NewStatusLine starts one, which the caller must Close.
func NewStatusLine(out io.Writer, redrawEvery time.Duration) *StatusLine {
	p := &StatusLine{out: out, live: terminal.IsTerminal(out), done: make(chan struct{})}
	every := logEvery
	if p.live {
		every = redrawEvery
	}
	go func() {
		for range task.Ticks(p.done, every) {
			p.draw()
		}
	}()
	return p
}

// Show makes status the source of the status line.
func (p *StatusLine) Show(status func() string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.status = status
}

func (p *StatusLine) draw() {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.status == nil:
	case p.live:
		p.print(fmt.Sprintf("%.*s", statusWidth, terminal.Escape(p.status())))
	default:
		p.print(terminal.Escape(p.status()) + "\n")
	}
}

// Say prints a line that stays.
func (p *StatusLine) Say(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.print(terminal.Escape(fmt.Sprintf(format, args...)) + "\n")
}

func (p *StatusLine) print(text string) {
	if p.live {
		text = clearLine + text
	}
	_, _ = io.WriteString(p.out, text)
}

// Close removes the status line; nothing is printed afterwards.
func (p *StatusLine) Close() {
	close(p.done)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.print("")
	p.out = io.Discard
}
