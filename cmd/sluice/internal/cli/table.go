package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/sluicehq/sluice/internal/text/terminal"
)

// tableWidthMin keeps a narrow terminal from turning a table into a line for each cell.
const tableWidthMin = 80

// Buffer collects text that will be written to For, so its tables have that width.
type Buffer struct {
	strings.Builder
	For io.Writer
}

// TableWidth returns the columns that a table on w must fit. It is 0, for no limit, unless w is a
// terminal: scripts rely on one line for each row.
func TableWidth(w io.Writer) int {
	if b, ok := w.(*Buffer); ok {
		w = b.For
	}
	if !terminal.IsTerminal(w) {
		return 0
	}
	return max(terminal.Columns(w, terminal.StandardWidth), tableWidthMin)
}

// Table writes rows under the titles in head. On a terminal it fits the width, and elsewhere it is
// a PlainTable. Nothing is truncated; cells are escaped. A row has at most one cell for each title.
func Table(w io.Writer, head string, rows [][]string) error {
	width := TableWidth(w)
	if width == 0 {
		return PlainTable(w, head, rows)
	}
	var columns []terminal.Column
	for i, title := range strings.Fields(head) {
		cells := make([]string, len(rows))
		for k, row := range rows {
			if i < len(row) {
				cells[k] = terminal.Escape(row[i])
			}
		}
		columns = append(columns, terminal.Column{Title: title, Cells: cells})
	}
	titles, lines := terminal.FitTable(columns, width)
	_, err := fmt.Fprintln(w, strings.Join(append([]string{titles}, slices.Concat(lines...)...), "\n"))
	return err
}

// PlainTable writes one line for each row, however wide it is. Cells are escaped.
func PlainTable(w io.Writer, head string, rows [][]string) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, strings.ReplaceAll(head, " ", "\t")) // Flush reports a broken writer
	for _, r := range rows {
		cells := make([]string, len(r))
		for i, cell := range r {
			cells[i] = terminal.Escape(cell)
		}
		_, _ = fmt.Fprintln(t, strings.Join(cells, "\t"))
	}
	return t.Flush()
}

// Caption writes a line of text that goes with a table, wrapped to the same width.
func Caption(w io.Writer, text string) {
	_ = Field(w, "", text) // the table reports a broken writer
}

// Field writes a padded label and its text, which on a terminal wraps beside the label.
func Field(w io.Writer, label, text string) error {
	lines := []string{label + text}
	if width := TableWidth(w); width > 0 {
		lines = terminal.Wrap(label, text, width)
	}
	_, err := fmt.Fprintln(w, strings.Join(lines, "\n"))
	return err
}

// TableOrJSON writes value with -o json, and otherwise the table.
func TableOrJSON(w io.Writer, form string, value any, head string, rows [][]string) error {
	if form == "json" {
		return WriteJSON(w, value)
	}
	return Table(w, head, rows)
}
