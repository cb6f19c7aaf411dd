package tapcmd

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// progressEvery is how often the counts are printed while events are being skipped.
const progressEvery = 5 * time.Second

// printer writes events to one stream, and everything else to another.
type printer struct {
	events, notes  io.Writer
	json, filtered bool

	counts, reported tap.Counts
	reportedAt       time.Time
	stopped, warned  bool
}

func (p *printer) note(format string, args ...any) {
	cli.Say(p.notes, format, args...)
}

func (p *printer) page(page page) error {
	for i, e := range page.Events {
		var at *place
		if page.places != nil {
			at = &page.places[i]
		}
		if err := p.event(e, at); err != nil {
			return err
		}
	}
	if page.FilterError != "" && page.Error == "" && !p.warned {
		p.warned = true
		p.note("the filter failed on an event: %s (further failures are only counted)", page.FilterError)
	}
	if p.stopped == page.Running {
		if p.stopped = !page.Running; p.stopped {
			p.note("the component is not running on this node; waiting for it (if it has moved, tap it again)")
		} else {
			p.note("the component is running again")
		}
	}
	if p.counts = page.Counts; p.reportedAt.IsZero() {
		p.reportedAt = time.Now()
	}
	if skipped(p.counts) > skipped(p.reported) && time.Since(p.reportedAt) >= progressEvery && !page.Done {
		p.reported, p.reportedAt = p.counts, time.Now()
		p.note("(so far %s)", p.describe())
	}
	return nil
}

func skipped(c tap.Counts) int64 { return c.Seen - c.Shown }

func (p *printer) event(e tap.Event, at *place) error {
	if p.json {
		return terminal.WriteJSON(p.events, struct {
			tap.Event
			*place
		}{e, at}, "")
	}
	words := []string{e.Time.Local().Format("15:04:05.000")}
	if at != nil {
		words = append(words, fmt.Sprintf("%d@%d", at.Partition, at.Offset))
		if at.Key != nil {
			words = append(words, "key="+*at.Key)
		} else if at.KeyBase64 != nil {
			words = append(words, "key="+string(at.KeyBase64))
		}
	}
	var headers []string
	for _, name := range slices.Sorted(maps.Keys(e.Headers)) {
		headers = append(headers, name+"="+e.Headers[name])
	}
	if len(headers) > 0 {
		words = append(words, "{"+strings.Join(headers, ", ")+"}")
	}
	if words = append(words, e.Body+string(e.BodyBase64)); e.Truncated {
		words = append(words, fmt.Sprintf("… (cut; the body has %s bytes)", humanize.Comma(int64(e.Size))))
	}
	if e.Schema != nil && !e.Schema.Decoded() {
		words = append(words, "("+e.Schema.String()+")")
	}
	_, err := fmt.Fprintln(p.events, terminal.Escape(strings.Join(words, " ")))
	return err
}

func (p *printer) summary() error {
	if p.json {
		return terminal.WriteJSON(p.notes, p.counts, "")
	}
	p.note("(%s)", p.describe())
	return nil
}

func (p *printer) describe() string {
	c := p.counts
	text := fmt.Sprintf("sampled %s of %s", humanize.Comma(c.Shown), humanize.Comma(c.Seen))
	if !p.filtered {
		return fmt.Sprintf("%s; %s skipped", text, humanize.Comma(skipped(c)))
	}
	text += fmt.Sprintf("; %s did not match, %s not looked at", humanize.Comma(c.Unmatched), humanize.Comma(c.Unexamined))
	if c.Dropped > 0 {
		text += fmt.Sprintf(", %s matched but were skipped (see --rate)", humanize.Comma(c.Dropped))
	}
	if c.Failed > 0 {
		text += fmt.Sprintf(", the filter failed on %s", humanize.Comma(c.Failed))
	}
	return text
}
