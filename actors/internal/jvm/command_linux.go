package jvm

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// processAttributes keep a terminal's Ctrl-C from the JVM, which sluice stops in order, and
// have the kernel kill it with sluice even if it is frozen.
func processAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// enlargePipe lets a large batch cross in one write.
func enlargePipe(f *os.File) {
	_, _ = unix.FcntlInt(f.Fd(), unix.F_SETPIPE_SZ, 512<<10) // over the user's quota it is only slower
}
