//go:build go1.27 || nolinkname

package segment

import "syscall"

// blocking is an ordinary system call, for Go versions that blocking_linux.go was not
// checked with and for builds with -tags nolinkname. It is as durable, but the scheduler
// notices later that the goroutine blocks.
func blocking(call, a, b, c, d uintptr) (uintptr, syscall.Errno) {
	result, _, errno := syscall.Syscall6(call, a, b, c, d, 0, 0)
	return result, errno
}
