//go:build !go1.27 && !nolinkname

// These linknames were checked against the runtime of Go 1.26. For a newer Go, read
// entersyscallblock and exitsyscall in its runtime/proc.go, then raise the version here
// and in blocking_fallback_linux.go.

package segment

import (
	"syscall"
	_ "unsafe" // for go:linkname
)

// blocking tells Go's scheduler beforehand that a call blocks. A goroutine in an ordinary
// system call keeps its processor until a monitor has seen it there twice, and that looks only
// every 10 ms once it has found nothing for a while. Syncs are shorter, so as many of them as
// there are cores can keep the connections from reading the next batches. On two cores that
// cost a synced produce 8 to 15 % (docs/internals/performance.md).
//
// Between the two calls of the runtime the stack must not grow.
//
//go:nosplit
//go:norace
func blocking(call, a, b, c, d uintptr) (uintptr, syscall.Errno) {
	entersyscallblock()
	result, _, errno := syscall.RawSyscall6(call, a, b, c, d, 0, 0)
	exitsyscall()
	return result, errno
}

// Go keeps these two as they are for programs that link to them: go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()
