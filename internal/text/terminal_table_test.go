package text_test

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicehq/sluice/internal/text/terminal"
)

func fitted(columns []terminal.Column, width int) []string {
	titles, rows := terminal.FitTable(columns, width)
	return append([]string{titles}, slices.Concat(rows...)...)
}

func TestATableWrapsAndThenMovesColumns(t *testing.T) {
	columns := []terminal.Column{
		{Title: "TOPIC", Cells: []string{"orders", "注文"}},
		{Title: "MEMBER", Cells: []string{"consumer-billing-1", "-"}},
		{Title: "LAG", Right: true, Cells: []string{"12", "-"}},
		{Title: "ERROR", Cells: []string{"-", "this partition has no leader at the moment"}},
	}
	for width, want := range map[int]string{
		0: `
TOPIC   MEMBER              LAG  ERROR
orders  consumer-billing-1   12  -
注文    -                     -  this partition has no leader at the moment`,
		63: `
TOPIC   MEMBER              LAG  ERROR
orders  consumer-billing-1   12  -
注文    -                     -  this partition has no leader
                                 at the moment`,
		62: `
TOPIC   MEMBER              LAG
orders  consumer-billing-1   12
注文    -                     -
    ERROR: this partition has no leader at the moment`,
		30: `
TOPIC   LAG
orders   12
    MEMBER: consumer-billing-1
注文      -
    MEMBER: -
    ERROR: this partition has
           no leader at the
           moment`,
	} {
		if got := "\n" + strings.Join(fitted(columns, width), "\n"); got != want {
			t.Errorf("in %d columns got%s\nwant%s", width, got, want)
		}
	}
}

func TestATableFitsAndKeepsEveryWordInItsRow(t *testing.T) {
	name, text := rapid.StringMatching(`[a-z組]{1,40}`), rapid.StringMatching(`([a-z組]{1,40} ){0,8}[a-z]{0,60}`)
	rapid.Check(t, func(t *rapid.T) {
		columns := []terminal.Column{{Title: "NAME", Cells: rapid.SliceOfN(name, 3, 3).Draw(t, "names")}}
		for _, cells := range rapid.SliceOfN(rapid.SliceOfN(text, 3, 3), 0, 10).Draw(t, "columns") {
			columns = append(columns, terminal.Column{Title: "TEXT", Cells: cells})
		}
		for _, line := range fitted(columns, terminal.StandardWidth) {
			if terminal.Width(line) > terminal.StandardWidth {
				t.Fatalf("a line has %d columns: %q", terminal.Width(line), line)
			}
		}
		_, rows := terminal.FitTable(columns, terminal.StandardWidth)
		for row, lines := range rows {
			var want []string
			for _, c := range columns {
				want = append(want, strings.Fields(c.Cells[row])...)
			}
			got := strings.Fields(strings.ReplaceAll(strings.Join(lines, " "), "TEXT:", ""))
			slices.Sort(got)
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Fatalf("row %d has the words %q, want %q", row, got, want)
			}
		}
	})
}
