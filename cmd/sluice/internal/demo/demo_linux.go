package demo

import "syscall"

// nodeProcess has a node of the demo end with the demo, however that ends.
func nodeProcess() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
