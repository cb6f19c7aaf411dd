//go:build !linux

package e2e

import (
	"context"
	"os/exec"
	"testing"
)

func sandboxed(_ context.Context, t *testing.T, _ string, _ []string) *exec.Cmd {
	t.Helper()
	t.Skip("skipped: the manual's commands use fixed ports, and run only in Linux's namespaces")
	return nil
}

func becomeSandboxShell() {}
