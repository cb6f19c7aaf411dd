package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/topologies"
)

// WithOutput gives cmd the flag -o and returns where its value will stand.
func WithOutput(cmd *cobra.Command, forms ...string) *string {
	if len(forms) == 0 {
		forms = []string{"table", "json"}
	}
	form := cmd.Flags().StringP("output", "o", forms[0], "output format: "+strings.Join(forms, ", "))
	checkFirst(cmd, func() error {
		if slices.Contains(forms, *form) {
			return nil
		}
		return &UsageError{fmt.Errorf("-o %s: want one of %s", *form, strings.Join(forms, ", "))}
	})
	return form
}

// checkFirst runs check before the command does anything.
func checkFirst(cmd *cobra.Command, check func() error) {
	before := cmd.PreRunE
	cmd.PreRunE = func(c *cobra.Command, args []string) error {
		if before != nil {
			if err := before(c, args); err != nil {
				return err
			}
		}
		return check()
	}
}

func WriteJSON(w io.Writer, v any) error { return terminal.WriteJSON(w, v, "  ") }

// WriteJSONLine writes v as one line, for scripts that read line by line.
func WriteJSONLine(w io.Writer, v any) error { return json.NewEncoder(w).Encode(v) }

// Ago is how long t is past, for people: "3m12s".
func Ago(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	d := time.Since(t)
	if d >= time.Minute {
		d = d.Round(time.Second)
	} else {
		d = d.Round(100 * time.Millisecond)
	}
	return max(d, 0).String()
}

func OrDash(s string) string { return cmp.Or(s, "-") }

func FirstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return terminal.Escape(line)
}

func CountFaults(faults []topologies.Fault) (errors, warnings, notes int) {
	for _, f := range faults {
		switch f.Severity {
		case topologies.Error:
			errors++
		case topologies.Warning:
			warnings++
		default:
			notes++
		}
	}
	return errors, warnings, notes
}

// Report writes value with -o json, and otherwise the text, which it does not escape.
func Report(w io.Writer, form string, value any, format string, args ...any) error {
	if form == "json" {
		return WriteJSON(w, value)
	}
	_, err := fmt.Fprintf(w, format, args...)
	return err
}

// SayRedacted is Say for a line that may quote the user's text, and so a password.
func SayRedacted(w io.Writer, format string, args ...any) {
	Say(w, "%s", topologies.Redact(fmt.Sprintf(format, args...)))
}

// Say writes one line, escaped for a terminal. A failed write does not fail the command.
func Say(w io.Writer, format string, args ...any) {
	_, _ = fmt.Fprintln(w, terminal.Escape(fmt.Sprintf(format, args...)))
}
