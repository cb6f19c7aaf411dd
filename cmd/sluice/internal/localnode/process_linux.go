package localnode

import "syscall"

// processAttr keeps the terminal's signals from a node, and has the kernel kill it with its parent.
func processAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
