package cli

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/text/terminal"
)

// Progress shows how far long work is, on a terminal: one line that is drawn
// anew each second, with the rate and the time that is left. Elsewhere it is
// silent.
type Progress struct {
	line  *StatusLine
	total int64
	began time.Time
	done  atomic.Int64
}

func NewProgress(w io.Writer, total int64) *Progress {
	p := &Progress{line: NewStatusLine(w, time.Second), total: total, began: time.Now()}
	if terminal.IsTerminal(w) {
		p.line.Show(p.status)
	}
	return p
}

func (p *Progress) Add(n int64) { p.done.Add(n) }

func (p *Progress) status() string {
	n := p.done.Load()
	perSecond := float64(n) / time.Since(p.began).Seconds()
	left := "?"
	if perSecond > 0 {
		left = time.Duration(float64(p.total-n) / perSecond * 1e9).Round(time.Second).String()
	}
	return fmt.Sprintf("%d of %d (%d %%), %.0f/s, %s left", n, p.total, n*100/max(p.total, 1), perSecond, left)
}

func (p *Progress) End() { p.line.Close() }
