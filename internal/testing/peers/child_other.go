//go:build !linux

package peers

import "syscall"

// endWithParent has no equivalent outside Linux.
func endWithParent() *syscall.SysProcAttr { return nil }
