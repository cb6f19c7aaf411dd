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

// ByteProgress shows how far a long copy is: on a terminal as one line that is redrawn,
// elsewhere as a line at the start and then one every few seconds, for logs.
type ByteProgress struct {
	w            io.Writer
	doing        string
	terminal     bool
	began, shown time.Time
}

func NewByteProgress(w io.Writer, doing string) *ByteProgress {
	return &ByteProgress{w: w, doing: doing, terminal: terminal.IsTerminal(w), began: time.Now()}
}

func (p *ByteProgress) Update(done, total int64) {
	every, format := 5*time.Second, "%s\n"
	if p.terminal {
		every, format = 250*time.Millisecond, "\r\x1b[K%s"
	}
	now := time.Now()
	if now.Sub(p.shown) < every {
		return
	}
	line := fmt.Sprintf("%s: %s", p.doing, BinarySize(done))
	if done < total { // total is an estimate, and may have been passed
		line += fmt.Sprintf(" of about %s (%d%%)", BinarySize(total), done*100/total)
	}
	if !p.shown.IsZero() && done > 0 {
		rate := float64(done) / now.Sub(p.began).Seconds()
		left := time.Duration(float64(total-done) / rate * float64(time.Second))
		line += fmt.Sprintf(", %s/s, %s left", BinarySize(int64(rate)), left.Round(time.Second))
	}
	p.shown = now
	_, _ = fmt.Fprintf(p.w, format, line)
}

func (p *ByteProgress) End() {
	if p.terminal && !p.shown.IsZero() {
		_, _ = fmt.Fprint(p.w, "\r\x1b[K")
	}
}

// BinarySize formats a number of bytes for people: "1.5 GiB".
func BinarySize(bytes int64) string {
	size, unit := float64(bytes)/1024, 0
	for ; size >= 1024 && unit < 3; unit++ {
		size /= 1024
	}
	return fmt.Sprintf("%.1f %ciB", size, "KMGT"[unit])
}
