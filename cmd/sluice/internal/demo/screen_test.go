//go:build long

package demo

import (
	"bytes"
	"strings"
	"testing"
)

func TestTheStatusLineIsNeverCutWithinAField(t *testing.T) {
	fields := []field{{"in 12345/s", 3}, {"out 12345/s", 3}, {"received 1234567", 1}, {"held 17", 4}, {"delivered 1234550", 2},
		{"lost 0", 6}, {"duplicates 0", 5}, {"kills 12", 4}}
	for _, c := range []struct {
		width int
		want  string
	}{
		{200, "  in 12345/s   out 12345/s   received 1234567   held 17   delivered 1234550   lost 0   duplicates 0   kills 12"},
		{105, " in 12345/s  out 12345/s  received 1234567  held 17  delivered 1234550  lost 0  duplicates 0  kills 12"},
		{90, " in 12345/s  out 12345/s  held 17  delivered 1234550  lost 0  duplicates 0  kills 12"},
		{69, " in 12345/s  out 12345/s  held 17  lost 0  duplicates 0  kills 12"},
		{40, " held 17  lost 0  duplicates 0  kills 12"},
		{10, " lost 0"},
		{3, ""},
	} {
		if got := fit(fields, c.width); got != c.want {
			t.Errorf("%d columns:\ngot  %q\nwant %q", c.width, got, c.want)
		}
	}
}

func TestOnePartIsNotSeveral(t *testing.T) {
	for kills, want := range map[int]string{0: "; 0 components killed,", 1: "; 1 component killed,", 2: "; 2 components killed,"} {
		if got := (verdict{Kills: kills}).String(); !strings.Contains(got, want) {
			t.Errorf("%d kills: %q, want %q in it", kills, got, want)
		}
	}
}

func TestTheScreenDrawsOverItsLastLineOnATerminalOnly(t *testing.T) {
	var plain bytes.Buffer
	s := &screen{w: &plain}
	s.redraw(field{"one", 1}, field{"1", 1})
	s.redraw(field{"two", 1})
	s.line("three")
	if want := "  one   1\n  two\nthree\n"; plain.String() != want {
		t.Errorf("without a terminal: got %q, want %q", &plain, want)
	}
	var live bytes.Buffer
	s = &screen{w: &live, live: true, raw: true}
	s.redraw(field{"one", 1})
	s.redraw(field{"two", 1})
	s.line("a\nb")
	if want := "\r\x1b[K  one\r\x1b[K  two\r\x1b[Ka\r\nb\r\n"; live.String() != want {
		t.Errorf("on a terminal: got %q, want %q", &live, want)
	}
}

func TestARecordWithoutANumberIsForeign(t *testing.T) {
	var tally lineTally
	for _, record := range []string{"a seq=000000002 b", "hello", "seq=0001", "seq=000000002"} {
		tally.count([]byte(record))
	}
	if lost := tally.Lost(3, nil); len(lost) != 2 || tally.Duplicates() != 1 || tally.foreign != 2 {
		t.Errorf("got lost %v, %d duplicates, %d foreign; want 0 and 1 lost, 1, 2", lost, tally.Duplicates(), tally.foreign)
	}
}
