//go:build !linux

package localnode

import "syscall"

// processAttr keeps the terminal's signals from a node.
func processAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
