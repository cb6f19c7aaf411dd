package verify

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/terminal"
)

const (
	redrawEvery = 500 * time.Millisecond // on a terminal
	logEvery    = 5 * time.Second        // elsewhere
	statusWidth = 79                     // a line that wraps cannot be redrawn
	clearLine   = "\r\x1b[K"
)

// progress shows a status line: redrawn on a terminal, and printed now and then elsewhere.
type progress struct {
	live bool
	done chan struct{}

	mu     sync.Mutex
	out    io.Writer
	status func() string // nil: none
}

func newProgress(out io.Writer) *progress {
	p := &progress{out: out, live: cli.IsTerminal(out), done: make(chan struct{})}
	every := logEvery
	if p.live {
		every = redrawEvery
	}
	go func() {
		for tick := time.Tick(every); ; {
			select {
			case <-tick:
				p.draw()
			case <-p.done:
				return
			}
		}
	}()
	return p
}

// show makes status the source of the status line.
func (p *progress) show(status func() string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.status = status
}

func (p *progress) draw() {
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

// say prints a line that stays.
func (p *progress) say(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.print(terminal.Escape(fmt.Sprintf(format, args...)) + "\n")
}

func (p *progress) print(text string) {
	if p.live {
		text = clearLine + text
	}
	_, _ = io.WriteString(p.out, text)
}

// close removes the status line; nothing is printed afterwards.
func (p *progress) close() {
	close(p.done)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.print("")
	p.out = io.Discard
}
