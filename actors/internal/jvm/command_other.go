//go:build !linux

package jvm

import (
	"os"
	"syscall"
)

// processAttributes keep a terminal's Ctrl-C from the JVM, which sluice stops in order.
func processAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func enlargePipe(*os.File) {}
