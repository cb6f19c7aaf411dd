package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// Pace shows how much is left to do, and when it will be done: redrawn on a
// terminal, elsewhere a line each time that something is done.
type Pace struct {
	w     io.Writer
	what  string
	Unit  string // of what is left
	live  bool
	began time.Time
	first int // left at the beginning; -1: not known yet
	Left  int
	told  time.Time
	drawn bool
}

func NewPace(w io.Writer, what string) *Pace {
	return &Pace{w: w, what: what, Unit: "partition", live: terminal.IsTerminal(w), began: time.Now(), first: -1}
}

// toldEvery is how often a line is written at most where it stays.
const toldEvery = 2 * time.Second

func (p *Pace) Is(left int) {
	now := time.Now()
	if p.first < 0 {
		p.first, p.Left = left, left+1
	}
	p.first = max(p.first, left)
	if left == 0 || !p.live && (left == p.Left || now.Sub(p.told) < toldEvery) {
		p.Left = left
		return
	}
	p.Left, p.told = left, now
	text := fmt.Sprintf("%s: %d of %s left%s", p.what, left, plural.Count(p.first, p.Unit), p.eta(now))
	if p.live {
		_, _ = fmt.Fprintf(p.w, "\r\x1b[K%s", text)
		p.drawn = true
	} else {
		_, _ = fmt.Fprintln(p.w, text)
	}
}

// eta is when it will be done at the pace so far: ", 40s to go".
func (p *Pace) eta(now time.Time) string {
	done := p.first - p.Left
	if done == 0 {
		return ""
	}
	each := now.Sub(p.began) / time.Duration(done)
	return fmt.Sprintf(", %s to go", (each * time.Duration(p.Left)).Round(time.Second))
}

func (p *Pace) End() {
	if p.drawn {
		_, _ = fmt.Fprint(p.w, "\r\x1b[K")
	}
}
