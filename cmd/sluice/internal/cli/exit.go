// Package cli holds what all commands share: exit codes, output, progress and common flags.
package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/internal/encoding/bounded"
)

// Exit codes that scripts rely on.
const (
	ExitFailed      = 1
	ExitUsage       = 2
	ExitUnreachable = 69
	ExitDisk        = 74
	ExitConfig      = 78
	ExitInterrupted = 130
	ExitTerminated  = 143
)

// UsageError is a command line that cannot be read.
type UsageError struct{ Err error }

func (e *UsageError) Error() string { return e.Err.Error() }

func (e *UsageError) Unwrap() error { return e.Err }

// ExitError ends the program with a code of its own. A nil error is one that
// has been told already.
type ExitError struct {
	Code int
	Err  error
}

func (e *ExitError) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit %d", e.Code)
	}
	return e.Err.Error()
}

func (e *ExitError) Unwrap() error { return e.Err }

func IsQuiet(err error) bool {
	e, ok := errors.AsType[*ExitError](err)
	return ok && e.Err == nil
}

// FileText is the text of a file for a snippet; nil when it cannot be read.
func FileText(name string) []byte {
	text, _ := bounded.ReadRegular(name, 8<<20)
	return text
}

func Hint(cmd *cobra.Command) string {
	return "usage: " + strings.TrimSpace(cmd.UseLine()) + "\nmore: " + cmd.CommandPath() + " --help"
}

// Outcome tells what came of one thing of several: with -o json as a value, else
// as a line.
type Outcome struct {
	form string
	out  io.Writer
	done []any
	errs []error
}

func Outcomes(cmd *cobra.Command, form string) *Outcome {
	return &Outcome{form: form, out: cmd.OutOrStdout(), done: []any{}}
}

func (o *Outcome) Failed(err error) { o.errs = append(o.errs, err) }

func (o *Outcome) Did(value any, format string, args ...any) {
	if o.done = append(o.done, value); o.form != "json" {
		Say(o.out, format, args...)
	}
}

// End is the command's error, after the values.
func (o *Outcome) End() error {
	if o.form == "json" {
		if err := WriteJSON(o.out, o.done); err != nil {
			return err
		}
	}
	return errors.Join(o.errs...)
}

// Did is the Outcome of a command that does one thing.
func Did(cmd *cobra.Command, form string, value any, format string, args ...any) error {
	o := Outcomes(cmd, form)
	o.Did(value, format, args...)
	return o.End()
}
