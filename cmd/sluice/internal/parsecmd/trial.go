package parsecmd

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

const (
	failuresShown = 10
	// clipWidth bounds an example or a line in a table.
	clipWidth = 60
)

// trial sends events through interceptors and notes what comes out.
type trial struct {
	chain []interceptor.Interceptor
	// unmatched is the interceptors' own count, which includes the lines that they drop.
	unmatched atomic.Int64
	// bodies gets each body on a line. If it is nil, fields counts them.
	bodies io.Writer
	fields fields

	events, failed, dropped int
	failures                [][]string // the first ones, as rows
	timed                   int
	earliest, latest        int64

	rejection string // of the current event
	err       error
}

func newTrial(settings topologies.Settings) (t *trial, err error) {
	t = &trial{}
	t.chain, err = interceptor.Chain(settings, interceptor.Env{DeadLetters: t, Malformed: &t.unmatched})
	return t, err
}

// Add implements interceptor.DeadLetters.
func (t *trial) Add(_ *record.Slab, _ int, _, reason string) { t.rejection = reason }

// add tries one event. Each has a batch of its own, as a batch does not tell which it has lost.
func (t *trial) add(line int, batch *record.Slab) {
	body := string(batch.Body(0))
	t.events++
	t.rejection = ""
	t.unmatched.Store(0)
	for _, in := range t.chain {
		if err := in.Intercept(batch); err != nil {
			t.rejection = err.Error()
			batch.Truncate(0)
		}
		if t.unmatched.Load() > 0 && t.rejection == "" {
			t.rejection = reasonIn(batch)
		}
	}
	switch {
	case t.rejection != "":
		if t.failed++; t.failed <= failuresShown {
			t.failures = append(t.failures, []string{strconv.Itoa(line), t.rejection, terminal.Clip(body, clipWidth)})
		}
	case batch.Len() == 0:
		t.dropped++
	case t.bodies == nil:
		t.fields.add("", batch.Body(0))
		t.noteTime(batch)
	}
	if t.bodies != nil && batch.Len() > 0 && t.err == nil {
		t.err = printBody(t.bodies, batch.Body(0))
	}
}

// reasonIn is why a parse interceptor has just marked or dropped the batch's event.
func reasonIn(batch *record.Slab) string {
	var kept struct {
		Reason string `json:"_parse_error"`
	}
	if batch.Len() == 0 || json.Unmarshal(batch.Body(0), &kept) != nil {
		return "dropped; set onInvalid to keep to see why"
	}
	return kept.Reason
}

// printBody prints a body that is not JSON as a string.
func printBody(w io.Writer, body []byte) error {
	if !jsonscan.Valid(body) {
		body, _ = json.Marshal(string(body))
	}
	_, err := fmt.Fprintln(w, terminal.EscapeJSON(string(jsonscan.AppendCompact(nil, body))))
	return err
}

func (t *trial) noteTime(batch *record.Slab) {
	header, _ := batch.Header(0, "timestamp")
	millis, err := strconv.ParseInt(string(header), 10, 64)
	if err != nil {
		return
	}
	if t.timed++; t.timed == 1 {
		t.earliest, t.latest = millis, millis
	}
	t.earliest, t.latest = min(t.earliest, millis), max(t.latest, millis)
}

func (t *trial) print(w io.Writer) error {
	matched := t.events - t.failed - t.dropped
	if matched > 0 {
		if err := t.fields.print(w); err != nil {
			return err
		}
		cli.Say(w, "")
	}
	summary := fmt.Sprintf("%d of %s matched.", matched, plural.Count(t.events, "event"))
	if t.dropped > 0 {
		summary += fmt.Sprintf(" %d dropped as a header line or by a filter.", t.dropped)
	}
	cli.Say(w, "%s", summary)
	if at := func(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339) }; t.timed > 0 {
		cli.Say(w, "The header timestamp goes from %s to %s.", at(t.earliest), at(t.latest))
	}
	if t.timed < matched {
		cli.Say(w, "No time was read from %s; if there is one, set time.field and time.format.", plural.Count(matched-t.timed, "event"))
	}
	if t.failed > 0 {
		cli.Say(w, "")
	}
	return t.printFailures(w)
}

func (t *trial) printFailures(w io.Writer) error {
	if t.failed == 0 {
		return nil
	}
	err := cli.Table(w, "LINE REASON TEXT", t.failures)
	if more := t.failed - len(t.failures); more > 0 {
		cli.Say(w, "and %d more", more)
	}
	return err
}
