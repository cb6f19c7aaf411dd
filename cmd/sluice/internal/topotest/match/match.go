// Package match compares the events that a behaviour test expects with those that
// arrived, and describes the difference.
package match

import (
	"fmt"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// surplusMax bounds the arrived events, beyond the number expected, that are compared.
// Pairing takes time in proportion to expected × arrived.
const surplusMax = 1000

// Event is an event that arrived at a sink, a topic or a dead-letter queue.
type Event struct {
	Body    string
	Headers map[string]string
	// Path is the file's path as the topology names it; "" if the sink writes no files.
	Path  string
	Topic string
	Key   *string
	// Code and Reason are those of a dead letter.
	Code, Reason string
}

// Mismatch says how the arrived events differ from the expected ones.
type Mismatch struct {
	Message string // one line
	// Diff has lines that start with "-" (expected), "+" (arrived) or " ".
	// Values are quoted, and secrets in them masked.
	Diff string
	Fix  string // may be empty
}

// Compare returns nil if got, in the order of arrival, is exactly what want describes.
func Compare(want testfile.Output, got []Event) *Mismatch {
	total := len(got)
	got = got[:min(total, len(want.Events)+surplusMax)]
	fits := make([][]bool, len(want.Events))
	for i := range want.Events {
		fits[i] = make([]bool, len(got))
		for j := range got {
			fits[i][j] = matches(&want.Events[i], &got[j])
		}
	}
	rows := anyOrder(fits, len(got))
	sameSet := allPaired(rows)
	if !want.AnyOrder {
		rows = inOrder(fits, len(got))
	}
	if allPaired(rows) {
		return nil
	}
	if sameSet {
		return &Mismatch{
			Message: fmt.Sprintf("%s: the expected events arrived in another order", place(want)),
			Diff:    diff(rows, want.Events, got, 0),
			Fix:     `if their order does not matter, add "order: any"`,
		}
	}
	rows = pairLeftovers(rows, want.Events, got)
	return &Mismatch{Message: summary(want, rows, total), Diff: diff(rows, want.Events, got, total-len(got))}
}

func summary(want testfile.Output, rows []row, arrived int) string {
	expected, wrong := len(want.Events), 0
	for _, r := range rows {
		if r.differs {
			wrong++
		}
	}
	switch {
	case expected == 0:
		return fmt.Sprintf("%s: expected nothing, got %s", place(want), plural.Count(arrived, "event"))
	case arrived == 0:
		return fmt.Sprintf("%s: expected %s, got none", place(want), plural.Count(expected, "event"))
	case arrived != expected:
		return fmt.Sprintf("%s: expected %s, got %d", place(want), plural.Count(expected, "event"), arrived)
	case expected == 1:
		return place(want) + ": the event differs"
	case wrong == 1:
		return fmt.Sprintf("%s: 1 of %s differs", place(want), plural.Count(expected, "event"))
	case wrong > 1:
		return fmt.Sprintf("%s: %d of %s differ", place(want), wrong, plural.Count(expected, "event"))
	}
	return fmt.Sprintf("%s: expected %s, got others", place(want), plural.Count(expected, "event"))
}

func place(want testfile.Output) string {
	name := want.At.String()
	for _, other := range want.Or {
		name += " or " + other.ID()
	}
	return name
}

// field is one thing that is expected of an event, beside what the event has.
type field struct {
	name string
	want *testfile.Text // nil: must be absent
	got  *string        // nil: is absent
}

func (f field) ok() bool {
	if f.want == nil || f.got == nil {
		return f.want == nil && f.got == nil
	}
	return f.want.Matches(*f.got)
}

// fields lists what want says about got, in the order in which a diff shows it.
func fields(want *testfile.Expected, got *Event) []field {
	var out []field
	add := func(name string, want *testfile.Text, got *string) {
		if want != nil {
			out = append(out, field{name, want, got})
		}
	}
	header := func(name string) *string {
		if value, ok := got.Headers[name]; ok {
			return &value
		}
		return nil
	}
	add("body", want.Body, &got.Body)
	for _, name := range slices.Sorted(maps.Keys(want.Headers)) {
		text := want.Headers[name]
		add("header "+name, &text, header(name))
	}
	for _, name := range want.Absent {
		out = append(out, field{"header " + name, nil, header(name)})
	}
	add("path", want.Path, nullable.UnlessEmpty(got.Path))
	add("topic", want.Topic, nullable.UnlessEmpty(got.Topic))
	add("key", want.Key, got.Key)
	add("code", want.Code, nullable.UnlessEmpty(got.Code))
	add("reason", want.Reason, nullable.UnlessEmpty(got.Reason))
	return out
}

func matches(want *testfile.Expected, got *Event) bool {
	// Most pairs differ in the body, which is checked without allocating.
	return (want.Body == nil || want.Body.Matches(got.Body)) && mismatches(want, got) == 0
}

func mismatches(want *testfile.Expected, got *Event) int {
	n := 0
	for _, f := range fields(want, got) {
		if !f.ok() {
			n++
		}
	}
	return n
}
