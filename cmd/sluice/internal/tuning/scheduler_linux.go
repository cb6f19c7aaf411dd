package tuning

import (
	"syscall"
	"time"
)

// timerSlack is by how much Linux may put off a thread's timeout; its default is 50 µs. Go's
// own timers are coarser. Go's monitor thread sleeps for 20 µs at a time while a node is neither
// idle nor saturated, and those wake-ups took an eighth of the CPU at 5,000 requests a second.
const timerSlack = 250 * time.Microsecond

// coarsenTimers does nothing in a program that is linked with cgo.
func coarsenTimers() {
	_, _, _ = syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
}
