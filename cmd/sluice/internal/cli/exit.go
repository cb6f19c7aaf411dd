// Package cli holds what all commands share: exit codes, output, progress and common flags.
package cli

import (
	"errors"
	"fmt"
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
	var e *ExitError
	return errors.As(err, &e) && e.Err == nil
}

// FileText is the text of a file for a snippet; nil when it cannot be read.
func FileText(name string) []byte {
	text, _ := bounded.ReadRegular(name, 8<<20)
	return text
}

func Hint(cmd *cobra.Command) string {
	return "usage: " + strings.TrimSpace(cmd.UseLine()) + "\nmore: " + cmd.CommandPath() + " --help"
}
