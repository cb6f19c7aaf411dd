package report

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/sluicehq/sluice/internal/text/terminal"
)

// faultsListedMax is how many faults the text names; JSON and the timeline have all.
const faultsListedMax = 8

// WriteFileText writes the heading of f and its errors, without its tests.
func WriteFileText(w io.Writer, f *File) error {
	_, err := io.WriteString(w, fileText(f))
	return err
}

// WriteTestText writes the result of one test.
func WriteTestText(w io.Writer, t *Test) error {
	_, err := io.WriteString(w, testText(t))
	return err
}

// WriteSummaryText writes the last lines: what did not pass, and the totals.
func WriteSummaryText(w io.Writer, r *Run) error {
	_, err := io.WriteString(w, summaryText(r))
	return err
}

func fileText(f *File) string {
	heading := f.Path
	if f.Topology != "" {
		heading += " (" + f.Topology + ")"
	}
	text := terminal.Escape(heading) + "\n"
	if len(f.Errors) > 0 {
		text += resultLine(Errored, "the file was not run") + indent(failuresText(f.Errors), detailIndent)
	}
	return text
}

const detailIndent = "         "

func testText(t *Test) string {
	title := t.Name
	if t.Status != Skipped {
		title += " (" + shortDuration(t.Duration) + ")"
	}
	details := paragraphs(failuresText(t.Failures), factsText(t))
	if len(t.Failures) > 0 {
		details += "\n"
	}
	return resultLine(t.Status, title) + indent(details, detailIndent)
}

func resultLine(s Status, title string) string {
	return fmt.Sprintf("  %-5s  %s\n", statusWord(s), terminal.Escape(title))
}

func statusWord(s Status) string {
	return cmp.Or(map[Status]string{Passed: "ok", Failed: "FAIL", Skipped: "skip"}[s], "ERROR")
}

// failuresText sets failures apart by an empty line, unless both are one line long.
func failuresText(failures []Failure) string {
	var b strings.Builder
	previousLong := false
	for i, f := range failures {
		text := failureText(f)
		long := strings.Count(text, "\n") > 1
		if i > 0 && (long || previousLong) {
			b.WriteByte('\n')
		}
		b.WriteString(text)
		previousLong = long
	}
	return b.String()
}

func failureText(f Failure) string {
	var label string
	if at := f.Position(); at != "" {
		label = terminal.Escape(at) + ": "
	}
	// Further lines are indented, so that a message cannot forge another failure.
	text := label + strings.ReplaceAll(escapeLines(f.Message), "\n", "\n    ") + "\n"
	if f.Diff != "" {
		text += indent(escapeLines(f.Diff)+"\n", "    ")
	}
	return text + labelled("why: ", f.Why) + labelled("fix: ", f.Fix)
}

// factsText is what a test measured, and how to repeat it.
func factsText(t *Test) string {
	var b strings.Builder
	fact := func(label, value string) { b.WriteString(labelled(fmt.Sprintf("%-10s", label+":"), value)) }
	if c := t.Counts; c != nil {
		fact("events", countsText(c))
		fact("recovery", recoveryText(c))
	}
	if t.Timeline != nil {
		fact("faults", faultsText(t.Timeline.Faults))
	}
	fact("timeline", t.TimelineFile)
	if t.Seed != nil {
		fact("seed", fmt.Sprint(*t.Seed))
	}
	fact("replay", t.Replay)
	for _, note := range t.Notes {
		fact("note", note)
	}
	return b.String()
}

func countsText(c *Counts) string {
	text := humanize.Comma(c.Sent) + " sent, "
	if !c.Unacknowledged {
		text += humanize.Comma(c.Acknowledged) + " acknowledged, "
	}
	return text + fmt.Sprintf("%s delivered, %s lost, %s duplicated, %s out of order",
		humanize.Comma(c.Delivered), humanize.Comma(c.Lost), humanize.Comma(c.Duplicated), humanize.Comma(c.OutOfOrder))
}

func recoveryText(c *Counts) string {
	switch {
	case c.NotRecovered:
		return "delivery did not resume"
	case c.Recovery > 0:
		return shortDuration(c.Recovery)
	}
	return ""
}

func faultsText(faults []FaultSpan) string {
	var lines []string
	for _, f := range faults[:min(len(faults), faultsListedMax)] {
		lines = append(lines, terminal.Escape(f.description()))
	}
	if more := len(faults) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(lines, "\n")
}

func (f FaultSpan) name() string { return strings.TrimSpace(f.Kind + " " + f.Target) }

func (f FaultSpan) description() string {
	text := f.name() + " at " + shortDuration(f.Start)
	if f.End > f.Start {
		text += " for " + shortDuration(f.End-f.Start)
	}
	return text
}

// summaryText repeats what did not pass, since its details may have scrolled away.
func summaryText(r *Run) string {
	var b strings.Builder
	totals := r.Totals()
	if totals.Passed+totals.Failed+totals.Errors > 1 {
		for i := range r.Files {
			f := &r.Files[i]
			if len(f.Errors) > 0 {
				b.WriteString(resultLine(Errored, f.Path))
			}
			for j := range f.Tests {
				if t := &f.Tests[j]; t.Status != Passed && t.Status != Skipped {
					b.WriteString(resultLine(t.Status, Failure{File: f.Path, Line: t.Line}.Position()+": "+t.Name))
				}
			}
		}
	}
	verdict := statusWord(r.Status())
	switch {
	case r.Interrupted:
		verdict = "INTERRUPTED"
	case r.Status() == Passed:
		verdict = "PASS"
	case r.Status() == Skipped:
		verdict = "NO TESTS RAN"
	}
	text := fmt.Sprintf("%s: %s (%s)\n", verdict, totalsText(totals), shortDuration(r.Duration))
	if b.Len() > 0 {
		text = "Did not pass:\n" + b.String() + text
	}
	return "\n" + text
}

func totalsText(t Totals) string {
	text := fmt.Sprintf("%d passed, %d failed", t.Passed, t.Failed)
	if t.Errors > 0 {
		text += fmt.Sprintf(", %d could not run", t.Errors)
	}
	if t.Skipped > 0 {
		text += fmt.Sprintf(", %d skipped", t.Skipped)
	}
	return text
}

// labelled is value after label, its further lines aligned with the first; "" without a value.
func labelled(label, value string) string {
	if value == "" {
		return ""
	}
	return label + strings.ReplaceAll(escapeLines(value), "\n", "\n"+strings.Repeat(" ", len(label))) + "\n"
}

func escapeLines(s string) string { return terminal.EscapeLines(strings.TrimRight(s, "\n")) }

// paragraphs joins two texts of whole lines with an empty line.
func paragraphs(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "\n" + b
}

func indent(text, prefix string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		if line != "\n" {
			b.WriteString(prefix)
		}
		b.WriteString(line)
	}
	return b.String()
}

// shortDuration keeps the digits that matter: 40ms, 1.2s, 2m5s.
func shortDuration(d time.Duration) string {
	switch {
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < time.Minute:
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}
