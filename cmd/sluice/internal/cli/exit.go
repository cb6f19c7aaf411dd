// Package cli holds what all commands share: exit codes, output, progress, and
// the flags that find a node.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/terminal"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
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

func ExitCode(err error) int {
	var usage *UsageError
	var exit *ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.Code
	case errors.As(err, &usage), strings.HasPrefix(err.Error(), "unknown command"):
		return ExitUsage
	case errors.Is(err, admin.ErrUnreachable):
		return ExitUnreachable
	case errors.Is(err, admin.ErrBadConfig), errors.Is(err, encryption.ErrKey):
		return ExitConfig
	case errors.Is(err, context.Canceled):
		return ExitInterrupted
	case isDisk(err):
		return ExitDisk
	}
	return ExitFailed
}

// Complain tells err on w: faults with their lines, everything else in one.
func Complain(w io.Writer, err error) {
	var bad *admin.ConfigError
	if errors.As(err, &bad) && len(bad.Faults) > 0 {
		if bad.Why != "" {
			_, _ = fmt.Fprintf(w, "error: %s\n\n", terminal.EscapeLines(topologies.Redact(bad.Why)))
		}
		_ = topologies.RenderFaults(w, bad.Faults, FileText)
		return
	}
	if errors.Is(err, context.Canceled) {
		_, _ = fmt.Fprintln(w, "interrupted")
		return
	}
	_, _ = fmt.Fprintf(w, "error: %s\n", terminal.EscapeLines(topologies.Redact(explainTimeout(err))))
}

// explainTimeout is the text of err, with a next step in place of Go's "context deadline
// exceeded". It goes by the text, because an error from a node arrives as text.
func explainTimeout(err error) string {
	return strings.ReplaceAll(err.Error(), context.DeadlineExceeded.Error(),
		"timed out waiting for an answer (a change may still take effect); run sluice cluster health to look for a node that is down or a lost quorum")
}

// FileText is the text of a file for a snippet; nil when it cannot be read.
func FileText(name string) []byte {
	info, err := os.Stat(name)
	if err != nil || !info.Mode().IsRegular() || info.Size() > 8<<20 {
		return nil
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return nil
	}
	return text
}

func Hint(cmd *cobra.Command) string {
	return "usage: " + strings.TrimSpace(cmd.UseLine()) + "\nmore: " + cmd.CommandPath() + " --help"
}
