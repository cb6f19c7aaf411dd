package verdict

import (
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/report"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// evaluation is a history with what each destination got.
type evaluation struct {
	*History
	tallies []tally // by destination
	// lost and duplicated have, by event, the first destination that missed it or got too many.
	lost, duplicated map[int]*Destination
	late             map[int]*Destination

	counts                                   report.Counts
	filtered, dead, skippedOptional, dropped int
	slowest                                  recovery
}

// Check sets the status, counts, failures and timeline of t. If the topology was not
// drained, stuck says why; missing events then do not count as lost, and t cannot pass.
func Check(t *report.Test, h *History, o *Observed, want testfile.Guarantees, stuck string) {
	j := &evaluation{History: h, lost: map[int]*Destination{}, duplicated: map[int]*Destination{}, late: map[int]*Destination{}}
	for _, d := range h.Route.Destinations {
		j.tallies = append(j.tallies, o.tally(d, Load, len(h.Events), h.Keys))
	}
	for n := range h.Events {
		j.count(n)
	}
	j.measureRecovery()
	if stuck != "" {
		clear(j.lost)
	}
	j.counts.Lost, j.counts.OutOfOrder, j.counts.Unacknowledged = int64(len(j.lost)), int64(len(j.late)), !h.Acknowledges
	t.Counts, t.Timeline, t.Notes = &j.counts, j.timeline(), append(t.Notes, j.notes(want)...)

	t.Status, t.Failures = report.Passed, j.violations(want)
	if len(t.Failures) > 0 {
		t.Status = report.Failed
	}
	if undecided, ok := j.undecided(stuck); ok {
		if t.Failures = append(t.Failures, undecided); t.Status == report.Passed {
			t.Status = report.Errored
		}
	}
	for i := range t.Failures {
		t.Failures[i].File, t.Failures[i].Line = want.Pos.File, want.Pos.Line
	}
}

func (j *evaluation) count(n int) {
	j.counts.Sent++
	if j.Events[n].Outcome == standin.Acknowledged {
		j.counts.Acknowledged++
	}
	var extra int32
	var expected, delivered, dead, skipped, dropped bool
	for i, d := range slices.Backward(j.Route.Destinations) {
		share, t := j.Classes[n%len(j.Classes)][i], &j.tallies[i]
		expected = expected || share.Copies > 0
		delivered = delivered || !t.First[n].IsZero()
		dead = dead || t.Copies(n) > 0 && t.First[n].IsZero()
		skipped = skipped || share.Optional && share.Copies > 0 && t.Copies(n) == 0
		dropped = dropped || t.dropped[n]
		if t.Copies(n) == 0 && j.owed(n, i) {
			j.lost[n] = d
		}
		if more := t.Copies(n) - max(share.Copies, 1); more > 0 {
			extra, j.duplicated[n] = max(extra, more), d
		}
		if t.late[n] {
			j.late[n] = d
		}
	}
	j.counts.Duplicated += int64(extra)
	j.counts.Delivered += int64(one(delivered && j.lost[n] == nil))
	j.filtered += one(!expected && !delivered)
	j.dead += one(dead)
	j.dropped += one(dropped)
	j.skippedOptional += one(skipped)
}

func one(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (j *evaluation) violations(want testfile.Guarantees) (all []report.Failure) {
	if want.Lost != nil && len(j.lost) > *want.Lost {
		f := j.explainLoss()
		f.Message = fmt.Sprintf("%s lost, expected %s", events(len(j.lost)), atMost(*want.Lost))
		all = append(all, f)
	}
	if want.Duplicates != nil && j.counts.Duplicated > int64(*want.Duplicates) {
		f := j.explainDuplicates()
		f.Message = fmt.Sprintf("%s duplicated, expected %s", events(int(j.counts.Duplicated)), atMost(*want.Duplicates))
		all = append(all, f)
	}
	if want.OrderPerKey && len(j.late) > 0 {
		f := j.explainOrder()
		f.Message = events(len(j.late)) + " arrived after a later event of the same key"
		all = append(all, f)
	}
	if want.Recovery > 0 && (j.counts.NotRecovered || j.counts.Recovery > want.Recovery) {
		all = append(all, j.explainRecovery(want.Recovery))
	}
	return all
}

// undecided says why the run proves nothing.
func (j *evaluation) undecided(stuck string) (report.Failure, bool) {
	switch {
	case stuck != "":
		return report.Failure{Message: "no verdict on loss: the topology did not drain within the test's timeout", Why: stuck,
			Fix: `raise "timeout", or lower the load's rate`}, true
	case j.counts.Delivered == 0:
		return report.Failure{Message: fmt.Sprintf("none of %s was delivered, so the test proves nothing", events(len(j.Events))),
			Fix: "let the load run for some time without a fault"}, true
	}
	return report.Failure{}, false
}

func (j *evaluation) notes(want testfile.Guarantees) (notes []string) {
	add := func(n int, text string) {
		if n > 0 {
			notes = append(notes, text+": "+events(n))
		}
	}
	add(j.filtered, "not expected at a sink, because an interceptor or selector sends them elsewhere or drops them")
	add(j.dropped, "sent to a null sink, which is no delivery")
	add(j.dead, "kept as dead letters, which is no loss")
	add(j.skippedOptional, "missing behind an optional channel, which is no loss")
	if want.Lost == nil {
		add(len(j.lost), `lost, which the test does not check; add "lost: 0"`)
	} else if j.counts.Delivered+int64(j.filtered+j.dead) >= j.counts.Sent {
		notes = append(notes, j.luck()...)
	}
	for i, d := range j.Route.Destinations {
		if !slices.ContainsFunc(j.Classes, func(c Class) bool { return c[i].Copies > 0 }) && !slices.Contains(j.tallies[i].dropped, true) {
			notes = append(notes, fmt.Sprintf(`%s gets none of the load, so it is not tested; give the load a "body" and "headers" that lead there`, d))
		}
		if want.OrderPerKey && len(d.Ends) > 1 {
			notes = append(notes, fmt.Sprintf("order is checked within %s, not across them", d))
		}
	}
	return notes
}

func events(n int) string { return plural.WithCommas(int64(n), "event") }

func atMost(n int) string {
	if n == 0 {
		return "0"
	}
	return "at most " + humanize.Comma(int64(n))
}

// samplesMax bounds the points of a timeline.
const samplesMax = 600

func (j *evaluation) timeline() *report.Timeline {
	var sent, delivered []time.Duration
	var end time.Duration
	for n, e := range j.Events {
		if e.Outcome >= standin.Sent {
			sent = append(sent, e.Done)
		}
		var last time.Time
		for _, t := range j.tallies {
			if t.First[n].After(last) {
				last = t.First[n]
			}
		}
		if end = max(end, e.Done); !last.IsZero() {
			delivered, end = append(delivered, max(last.Sub(j.Start), 0)), max(end, last.Sub(j.Start))
		}
	}
	t := &report.Timeline{Interval: 200 * time.Millisecond}
	for _, f := range j.Faults {
		target := ""
		if text := f.Fault.String(); len(text) > len(f.Kind) {
			target = text[len(f.Kind)+1:]
		}
		t.Faults, end = append(t.Faults, report.FaultSpan{Kind: string(f.Kind), Target: target, Start: f.Start, End: f.End}), max(end, f.End)
	}
	t.Interval *= end/t.Interval/samplesMax + 1
	t.Samples = make([]report.Sample, end/t.Interval+1)
	for _, at := range sent {
		t.Samples[at/t.Interval].Sent++
	}
	for _, at := range delivered {
		t.Samples[at/t.Interval].Delivered++
	}
	return t
}
