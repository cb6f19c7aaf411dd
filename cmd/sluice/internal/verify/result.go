package verify

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/load/loadgen"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/topologies"
)

// The verdicts.
const (
	passed       = "passed"
	failed       = "failed"
	inconclusive = "inconclusive"
)

// The kinds of findings. All but the last are violations.
const (
	kindShrunk     = "shrunk"
	kindLost       = "lost"
	kindDuplicated = "duplicated"
	kindOutOfOrder = "out-of-order"
	kindMoved      = "moved"
	kindCorrupt    = "corrupt"
	kindUnchecked  = "unchecked"
)

// findingsMax is how many findings of one kind are listed; the counts have all.
const findingsMax = 10

// result is the outcome of a run, and its JSON form.
type result struct {
	Verdict     string  `json:"verdict"`
	Topic       string  `json:"topic"`
	Partitions  int     `json:"partitions"`
	Replicas    int     `json:"replicas"`
	Seconds     float64 `json:"seconds"`
	Interrupted bool    `json:"interrupted"`

	Sent         int64 `json:"sent"`
	Acknowledged int64 `json:"acknowledged"`
	// Every acknowledged record is one of these three.
	Found     int64 `json:"found"`
	Lost      int64 `json:"lost"`
	Unchecked int64 `json:"unchecked"`

	Duplicated int64 `json:"duplicated"`
	OutOfOrder int64 `json:"outOfOrder"`
	Moved      int64 `json:"moved"`   // found at another offset than the acknowledged one
	Corrupt    int64 `json:"corrupt"` // records or batches whose bytes changed
	Shrunk     bool  `json:"shrunk"`
	Foreign    int64 `json:"foreign"` // records of others, written during the run

	SlowestAckSeconds float64   `json:"slowestAckSeconds"`
	LastError         string    `json:"lastError,omitempty"` // of the producer, if a record was not acknowledged
	Findings          []finding `json:"findings"`
}

type finding struct {
	Kind    string `json:"kind"`
	Message string `json:"message"`
}

// missing is a set of acknowledged records of one partition that were not read.
type missing struct {
	count       int64
	first, last int64 // offsets
	newest      int   // record number
}

func (m *missing) add(seq int, offset int64) {
	if m.count == 0 {
		m.first = offset
	}
	m.count, m.first, m.last, m.newest = m.count+1, min(m.first, offset), max(m.last, offset), seq
}

func (m missing) String() string {
	switch {
	case m.first < 0:
		return records(m.count)
	case m.count == 1:
		return fmt.Sprintf("the record at offset %d", m.first)
	}
	return fmt.Sprintf("%s between offsets %d and %d", records(m.count), m.first, m.last)
}

// absences sorts the missing records of a partition by what the reader saw at their offsets.
type absences struct{ lost, deleted, unread missing }

func newResult(read *reader, keep retention) *result {
	h, watch := read.history, read.watcher
	r := &result{
		Topic: watch.topic.name, Partitions: len(h.partitions), Replicas: watch.initial.replicas, Seconds: seconds(h.elapsed),
		Sent: h.Sent, Acknowledged: h.Acknowledged, Foreign: read.foreign.Load(), SlowestAckSeconds: seconds(h.Slowest),
		Shrunk: len(watch.findings) > 0, Findings: []finding{},
	}
	if r.Sent > r.Acknowledged && h.lastError != nil {
		r.LastError = topologies.Redact(explain(h.lastError).Error())
	}
	for _, text := range watch.findings {
		r.note(kindShrunk, "%s", text)
	}
	for i, a := range r.account(read) {
		r.explainAbsences(read, i, a, keep)
	}
	report := read.stream.Report()
	r.Corrupt += int64(report.Found["C2"])
	r.Duplicated, r.OutOfOrder = int64(report.Found["C3"]), int64(report.Found["C4"])
	for _, v := range report.Examples {
		r.note(map[string]string{"C2": kindCorrupt, "C3": kindDuplicated, "C4": kindOutOfOrder}[v.Rule], "%s", v.What)
	}
	order := []string{kindShrunk, kindLost, kindDuplicated, kindOutOfOrder, kindCorrupt, kindMoved, kindUnchecked}
	slices.SortStableFunc(r.Findings, func(a, b finding) int { return slices.Index(order, a.Kind) - slices.Index(order, b.Kind) })
	switch {
	case len(r.Findings) > 0 && r.Findings[0].Kind != kindUnchecked:
		r.Verdict = failed
	case len(r.Findings) > 0 || r.Acknowledged == 0:
		r.Verdict = inconclusive
	default:
		r.Verdict = passed
	}
	return r
}

// account looks up every acknowledged record, and returns those that are missing.
func (r *result) account(read *reader) []absences {
	byPartition := make([]absences, len(read.partitions))
	for seq, sent := range read.history.records.Writers[0].Sent {
		c, a := &read.partitions[sent.Partition], &byPartition[sent.Partition]
		switch at := read.stream.Offset(0, uint64(seq)); {
		case sent.Offset == loadgen.NotAcknowledged:
		case at >= 0:
			r.Found++
			if at != sent.Offset && sent.Offset != loadgen.OffsetUnknown {
				if r.Moved++; r.Moved <= findingsMax {
					r.note(kindMoved, "partition %d offset %d: record %d was acknowledged at offset %d", sent.Partition, at, seq, sent.Offset)
				}
			}
		case read.watcher.replaced:
			a.lost.add(seq, sent.Offset)
		case c.wasDeleted(sent.Offset), sent.Offset == loadgen.OffsetUnknown && len(c.deleted) > 0:
			a.deleted.add(seq, sent.Offset)
		case c.err != nil && (sent.Offset >= c.next || sent.Offset == loadgen.OffsetUnknown):
			a.unread.add(seq, sent.Offset)
		default:
			a.lost.add(seq, sent.Offset)
		}
	}
	return byPartition
}

// explainAbsences counts the missing records of partition i as lost or unchecked, and says why.
func (r *result) explainAbsences(read *reader, i int, a absences, keep retention) {
	c, written := &read.partitions[i], read.history.partitions[i]
	if a.lost.count > 0 {
		r.Lost += a.lost.count
		r.note(kindLost, "partition %d: %s: acknowledged, and not in the log", i, a.lost)
	}
	if a.deleted.count > 0 {
		size := int64(math.MaxInt64) // records of others may have any size
		if c.end-read.watcher.initial.partitions[i].start <= written.Sent {
			size = written.Sent * storedBytesMax
		}
		if cause := keep.cause(read.history.age(a.deleted.newest), size); cause != "" {
			r.Unchecked += a.deleted.count
			r.note(kindUnchecked, "partition %d: %s: deleted before the read-back, %s; raise the retention or shorten the run", i, a.deleted, cause)
		} else {
			r.Lost, r.Shrunk = r.Lost+a.deleted.count, true
			r.note(kindShrunk, "partition %d: the start offset moved to %d, which the topic's retention does not explain", i, c.deleted[len(c.deleted)-1].to)
			r.note(kindLost, "partition %d: %s: acknowledged, and then deleted", i, a.deleted)
		}
	}
	r.Unchecked += a.unread.count
	switch {
	case c.done && errors.Is(c.err, errCorrupt):
		r.Corrupt++
		r.note(kindCorrupt, "partition %d offset %d: %v; the rest of the partition is unchecked", i, c.next, c.err)
	case a.unread.count > 0 && isFinal(c.err):
		r.note(kindUnchecked, "partition %d: %s could not be read: %v", i, a.unread, explain(c.err))
	case a.unread.count > 0:
		r.note(kindUnchecked, "partition %d: %s could not be read within --timeout %v: %v", i, a.unread, read.timeout, c.err)
	case written.Sent > 0 && written.Acknowledged == 0 && r.Acknowledged > 0:
		r.note(kindUnchecked, "partition %d acknowledged none of its %s", i, records(written.Sent))
	case c.err != nil && !read.watcher.replaced:
		r.note(kindUnchecked, "partition %d could not be read from offset %d on, where duplicates may be: %v", i, c.next, c.err)
	}
}

func (r *result) note(kind, format string, args ...any) {
	listed := 0
	for _, f := range r.Findings {
		if f.Kind == kind {
			listed++
		}
	}
	if listed < findingsMax {
		r.Findings = append(r.Findings, finding{kind, fmt.Sprintf(format, args...)})
	}
}

func seconds(d time.Duration) float64 { return float64(d.Milliseconds()) / 1000 }

func (r *result) exitCode() int {
	return map[string]int{passed: 0, failed: cli.ExitFailed, inconclusive: exitInconclusive}[r.Verdict]
}

func (r *result) writeText(w io.Writer) error {
	var b strings.Builder
	row := func(name string, n int64, always bool) {
		if always || n > 0 {
			fmt.Fprintf(&b, "%-16s %10s\n", name, humanize.Comma(n))
		}
	}
	row("sent", r.Sent, true)
	row("acknowledged", r.Acknowledged, true)
	row("lost", r.Lost, true)
	row("duplicated", r.Duplicated, true)
	row("out of order", r.OutOfOrder, true)
	row("corrupt", r.Corrupt, false)
	row("moved", r.Moved, false)
	row("unchecked", r.Unchecked, false)
	if r.Acknowledged > 0 {
		fmt.Fprintf(&b, "%-16s %9.3fs\n", "slowest ack", r.SlowestAckSeconds)
	}
	b.WriteByte('\n')
	for _, f := range r.Findings {
		fmt.Fprintf(&b, "%s: %s\n", f.Kind, terminal.Escape(f.Message))
	}
	if n := r.Sent - r.Acknowledged; n > 0 {
		fmt.Fprintf(&b, "note: no acknowledgement for %s, which the log may or may not hold\n", records(n))
	}
	if r.LastError != "" {
		fmt.Fprintf(&b, "note: the producer's last error: %s\n", terminal.Escape(r.LastError))
	}
	if r.Foreign > 0 {
		fmt.Fprintf(&b, "note: skipped %s of other producers\n", records(r.Foreign))
	}
	_, err := io.WriteString(w, b.String()+r.conclusion()+"\n")
	return err
}

// conclusion is the last line of the text.
func (r *result) conclusion() string {
	var text string
	switch {
	case r.Verdict == passed:
		text = fmt.Sprintf("PASS: every acknowledged record is in the log, once and in order (%s)", records(r.Acknowledged))
	case r.Verdict == failed:
		text = "FAIL: " + strings.Join(r.violations(), ", ")
	case r.Acknowledged == 0:
		text = "INCONCLUSIVE: no record was acknowledged"
	default:
		text = fmt.Sprintf("INCONCLUSIVE: no violation in %s, but the rest could not be checked", records(r.Found))
	}
	if r.Interrupted {
		text += fmt.Sprintf("; interrupted after %.1fs", r.Seconds)
	}
	return text
}

func (r *result) violations() (list []string) {
	if r.Shrunk {
		list = append(list, "the log shrank")
	}
	for _, v := range []struct {
		count int64
		word  string
	}{{r.Lost, "lost"}, {r.Duplicated, "duplicated"}, {r.OutOfOrder, "out of order"}, {r.Corrupt, "corrupt"}, {r.Moved, "moved"}} {
		if v.count > 0 {
			list = append(list, humanize.Comma(v.count)+" "+v.word)
		}
	}
	return list
}
