// Package failure turns a command's error into a message and an exit code.
package failure

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// ExitCode is the code with which err ends the program.
func ExitCode(err error) int {
	var usage *cli.UsageError
	var exit *cli.ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.Code
	case errors.As(err, &usage), strings.HasPrefix(err.Error(), "unknown command"):
		return cli.ExitUsage
	case errors.Is(err, admin.ErrUnreachable):
		return cli.ExitUnreachable
	case errors.Is(err, admin.ErrBadConfig), errors.Is(err, encryption.ErrKey), errors.Is(err, persistence.ErrDiskList):
		return cli.ExitConfig
	case errors.Is(err, context.Canceled):
		return cli.ExitInterrupted
	case isDisk(err):
		return cli.ExitDisk
	}
	return cli.ExitFailed
}

// Complain tells err on w: faults with their lines, everything else in one.
func Complain(w io.Writer, err error) {
	var bad *deploy.ConfigError
	if errors.As(err, &bad) && len(bad.Faults) > 0 {
		if bad.Why != "" {
			_, _ = fmt.Fprintf(w, "error: %s\n\n", terminal.EscapeLines(topologies.Redact(bad.Why)))
		}
		_ = topologies.RenderFaults(w, bad.Faults, cli.FileText)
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
