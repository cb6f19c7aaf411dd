//go:build !linux

package harness

import "syscall"

// WithTheTest has a child end when the test's process does, where a system can: here
// it cannot.
func WithTheTest() *syscall.SysProcAttr { return nil }
