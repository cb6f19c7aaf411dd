package harness

import "syscall"

// WithTheTest has a child end when the test's process does, however that ends.
func WithTheTest() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
