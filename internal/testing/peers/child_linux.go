package peers

import "syscall"

// endWithParent stops the servers of a test that is killed or times out.
func endWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} }
