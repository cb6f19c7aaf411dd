package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/terminal"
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
		_, _ = fmt.Fprintln(o.out, terminal.Escape(fmt.Sprintf(format, args...)))
	}
}

// End is the command's error, after the values.
func (o *Outcome) End() error {
	if o.form == "json" {
		if err := WriteJSON(o.out, o.done); err != nil {
			return err
		}
	}
	return Together(o.errs)
}

// Together is all the errors as one, each on its line.
func Together(errs []error) error {
	if len(errs) == 1 {
		return errs[0]
	}
	return errors.Join(errs...)
}
