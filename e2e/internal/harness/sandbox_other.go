//go:build !linux

package harness

import (
	"context"
	"os/exec"
	"testing"
)

// Sandboxed skips the test.
func Sandboxed(_ context.Context, t *testing.T, _ string, _ []string) *exec.Cmd {
	t.Helper()
	t.Skip("skipped: the manual's commands use fixed ports, and run only in Linux's namespaces")
	return nil
}

func becomeSandboxShell() {}
