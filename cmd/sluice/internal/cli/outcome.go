package cli

import (
	"errors"
	"io"

	"github.com/spf13/cobra"
)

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
