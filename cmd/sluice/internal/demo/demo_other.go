//go:build !linux

package demo

import "syscall"

// nodeProcess keeps the terminal's signals from a node of the demo.
func nodeProcess() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }
