package segment

import (
	"os"
	"runtime"
	"syscall"
	_ "unsafe" // for go:linkname
)

// Fdatasync makes the content of f durable. Other goroutines have the processor meanwhile.
func Fdatasync(f *os.File) error {
	defer runtime.KeepAlive(f)
	for {
		switch _, errno := blocking(syscall.SYS_FDATASYNC, f.Fd(), 0, 0, 0); errno {
		case 0:
			return nil
		case syscall.EINTR:
		default:
			return errno
		}
	}
}

// blocking tells Go's scheduler beforehand that a call blocks. A goroutine in an ordinary
// system call keeps its processor until a monitor has seen it there twice, and that looks only
// every 10 ms once it has found nothing for a while. Syncs are shorter, so as many of them as
// there are cores can keep the connections from reading the next batches. On two cores that
// cost a synced produce 8 to 15 % (e2e/bench/FIGURES.md).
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
