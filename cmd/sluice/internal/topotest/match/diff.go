package match

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/topologies"
)

// The bounds of a diff.
const (
	differencesMax = 20  // events
	headersMax     = 20  // of an unexpected event
	valueMax       = 200 // bytes
	valueContext   = 40  // bytes before the first difference in a long value
)

// diff renders rows. ignored counts the arrived events that were not compared.
func diff(rows []row, want []testfile.Expected, got []Event, ignored int) string {
	var b strings.Builder
	shown, matching := 0, 0
	flush := func() {
		if matching > 0 {
			fmt.Fprintf(&b, "  %s as expected\n", plural.Count(matching, "event"))
		}
		matching = 0
	}
	for _, r := range rows {
		switch {
		case shown == differencesMax:
			if !r.paired() {
				ignored++
			}
			continue
		case r.paired():
			matching++
			continue
		}
		flush()
		shown++
		switch {
		case r.got == none:
			writeMissing(&b, r.want, &want[r.want])
		case r.want == none:
			writeUnexpected(&b, r.got, &got[r.got])
		default:
			writeDifferent(&b, r.want, &want[r.want], &got[r.got])
		}
	}
	flush()
	if ignored > 0 {
		fmt.Fprintf(&b, "  and %d more\n", ignored)
	}
	return b.String()
}

func writeField(b *strings.Builder, mark byte, name, value string) {
	fmt.Fprintf(b, "%c   %s: %s\n", mark, terminal.Escape(name), value)
}

func writeMissing(b *strings.Builder, i int, want *testfile.Expected) {
	fmt.Fprintf(b, "- event %d (line %d)\n", i+1, want.Pos.Line)
	for _, f := range fields(want, &Event{}) {
		writeField(b, '-', f.name, f.wanted(0))
	}
}

func writeUnexpected(b *strings.Builder, j int, got *Event) {
	fmt.Fprintf(b, "+ arrived as event %d\n", j+1)
	show := func(name string, value *string) {
		if value != nil {
			writeField(b, '+', name, field{name: name, got: value}.arrived(0))
		}
	}
	show("body", &got.Body)
	names := slices.Sorted(maps.Keys(got.Headers))
	for _, name := range names[:min(len(names), headersMax)] {
		value := got.Headers[name]
		show("header "+name, &value)
	}
	if len(names) > headersMax {
		fmt.Fprintf(b, "+   and %d more headers\n", len(names)-headersMax)
	}
	show("path", nullable.UnlessEmpty(got.Path))
	show("topic", nullable.UnlessEmpty(got.Topic))
	show("key", got.Key)
	show("code", nullable.UnlessEmpty(got.Code))
	show("reason", nullable.UnlessEmpty(got.Reason))
}

func writeDifferent(b *strings.Builder, i int, want *testfile.Expected, got *Event) {
	fmt.Fprintf(b, "  event %d (line %d)\n", i+1, want.Pos.Line)
	for _, f := range fields(want, got) {
		if f.ok() {
			writeField(b, ' ', f.name, f.arrived(0))
			continue
		}
		from := f.windowStart()
		wanted, arrived := f.wanted(from), f.arrived(from)
		if wanted == arrived {
			arrived += " (differs in a masked secret)"
		}
		writeField(b, '-', f.name, wanted)
		writeField(b, '+', f.name, arrived)
	}
}

// windowStart is where to start showing two values so that their first difference is seen.
func (f field) windowStart() int {
	if f.want == nil || f.got == nil || f.want.Pattern != nil {
		return 0
	}
	a, b := topologies.Redact(f.want.Value), topologies.Redact(*f.got)
	same := 0
	for same < len(a) && same < len(b) && a[same] == b[same] {
		same++
	}
	if same < valueMax-valueContext {
		return 0
	}
	return same - valueContext
}

func (f field) wanted(from int) string {
	switch {
	case f.want == nil:
		return "(absent)"
	case f.want.Pattern != nil:
		// Not quoted, which would double its backslashes.
		return "matches " + terminal.Escape(topologies.Redact(f.want.Value))
	}
	return quote(f.want.Value, from)
}

func (f field) arrived(from int) string {
	if f.got == nil {
		return "(absent)"
	}
	return quote(*f.got, from)
}

// quote shows at most valueMax bytes of s, starting at from.
func quote(s string, from int) string {
	s = topologies.Redact(s)
	start := runeStart(s, from)
	end := runeStart(s, start+valueMax)
	part := s[start:end]
	out := strconv.Quote(part)
	if strings.ContainsAny(part, `"\`) && !strings.Contains(part, "'") && isPrintable(part) {
		out = "'" + part + "'" // keeps JSON readable, and can be pasted into the test
	}
	if start > 0 {
		out = "…" + out
	}
	if end < len(s) {
		out += fmt.Sprintf("… (%d bytes)", len(s))
	}
	return out
}

func isPrintable(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !strconv.IsPrint(r) })
}

// runeStart moves i back to the start of a character.
func runeStart(s string, i int) int {
	if i >= len(s) {
		return len(s)
	}
	for back := 0; i > 0 && back < utf8.UTFMax-1 && !utf8.RuneStart(s[i]); back++ {
		i--
	}
	return i
}
