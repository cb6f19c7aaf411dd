package agent

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/internal/pipeline/tablestatus"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/topologies"
)

// TableStatus says how far a sink is with an Iceberg table or a Parquet lake.
type TableStatus tablestatus.Status

// tablesNamedMax limits the causes in a sink's reason, and the tables named for each. Its Tables have all.
const tablesNamedMax = 3

// showTables adds the tables to a sink's status. A table that cannot commit puts a running sink into
// backoff, and a table's progress or warning is the sink's while none is stalled.
func (k *SinkStatus) showTables(list []tablestatus.Status, now time.Time) {
	var stalled []TableStatus
	for _, t := range list {
		t.Cause, t.Warning = topologies.Redact(t.Cause), topologies.Redact(t.Warning)
		k.Tables = append(k.Tables, TableStatus(t))
		if t.Cause != "" {
			stalled = append(stalled, TableStatus(t))
		}
	}
	if len(stalled) == 0 {
		k.addReasons(describeTables(k.Tables, func(t TableStatus) string { return cmp.Or(t.Progress, t.Warning) }, func([]TableStatus) string { return "" }))
		return
	}
	// The sink's own reason is usually one of these causes without the age, that of the attempt before, or that of a restart which fails alike.
	own := topologies.Redact(k.Reason)
	k.Reason = ""
	k.addReasons(describeTables(stalled, func(t TableStatus) string { return t.Cause }, func(same []TableStatus) string { return describeStall(same, now) }))
	repeats := func(t TableStatus) bool {
		root := t.Cause[max(0, strings.LastIndex(t.Cause, ": ")):]
		return strings.Contains(own, root) || strings.Contains(own, "table "+t.Table+": ")
	}
	if own != "" && !slices.ContainsFunc(stalled, repeats) {
		k.addReasons([]string{own})
	}
	if k.State == Running {
		k.State, k.Failure = Backoff, k.Reason
		k.Since = slices.MinFunc(stalled, func(a, b TableStatus) int { return a.Since.Compare(b.Since) }).Since
	}
}

func (k *SinkStatus) addReasons(reasons []string) {
	k.Reason = strings.Trim(k.Reason+"; "+strings.Join(reasons, "; "), "; ")
}

// describeTables returns "tables a, b DETAIL: TEXT" once for each text that some tables have.
func describeTables(tables []TableStatus, textOf func(TableStatus) string, detail func([]TableStatus) string) (lines []string) {
	var texts []string
	byText := map[string][]TableStatus{}
	for _, t := range tables {
		text := textOf(t)
		if text == "" {
			continue
		}
		if byText[text] == nil {
			texts = append(texts, text)
		}
		byText[text] = append(byText[text], t)
	}
	for _, text := range texts[:min(len(texts), tablesNamedMax)] {
		noun, names := "table", []string{}
		for _, t := range byText[text] {
			names = append(names, t.Table)
		}
		if len(names) > 1 {
			noun = "tables"
		}
		lines = append(lines, fmt.Sprintf("%s %s%s: %s", noun, plural.Some(names, tablesNamedMax), detail(byText[text]), text))
	}
	if more := len(texts) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more; see sluice topology describe", more))
	}
	return lines
}

func describeStall(tables []TableStatus, now time.Time) string {
	var age time.Duration
	for _, t := range tables {
		age = max(age, t.Age(now))
	}
	if age == 0 {
		return " cannot commit"
	}
	return fmt.Sprintf(" cannot commit (oldest uncommitted record: %v)", age.Round(time.Second))
}

// Age is that of the oldest uncommitted record, or 0 without one.
func (t TableStatus) Age(now time.Time) time.Duration {
	if t.Oldest.IsZero() {
		return 0
	}
	return max(0, now.Sub(t.Oldest))
}

// Rejecting occurs in the Reason of a source whose interceptor is failing.
const Rejecting = "of the last events"

// DescribeRejections says what a failing interceptor does. It quotes no event.
func DescribeRejections(r source.Rejections) string {
	verb := "process"
	if r.Code == "parse_failed" {
		verb = "parse"
	}
	percent := 100 * r.RecentRejected / max(r.RecentEvents, 1)
	return fmt.Sprintf("interceptor %s cannot %s %d %% %s (%s)", r.Interceptor, verb, percent, Rejecting, r.Code)
}

// IsRejecting reports whether one of the source's interceptors is failing.
func (s SourceStatus) IsRejecting() bool { return slices.ContainsFunc(s.Rejections, isFailing) }

func isFailing(r source.Rejections) bool { return r.Failing }

// showRejections makes a warning of the first failing interceptor. The source stays ready: otherwise
// any sender of bad lines could take its node out of service. Rejected events that were all dead
// letters are dealt with once the queue is empty.
func (s *SourceStatus) showRejections(list []source.Rejections, lettersWait bool) {
	s.Rejections = list
	for i := range list {
		r := &list[i]
		if !lettersWait && s.DeadLetters["interceptor "+r.Interceptor] >= r.Rejected {
			r.Failing = false
		}
	}
	at := slices.IndexFunc(list, isFailing)
	if at < 0 {
		return
	}
	warning := DescribeRejections(list[at]) + "; try a sample with sluice parse -f"
	switch {
	case s.Reason == "":
		s.Reason = warning
	case s.State == Running:
		s.Reason = warning + "; " + s.Reason
	}
}
