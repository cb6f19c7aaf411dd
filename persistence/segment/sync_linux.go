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
		switch errno := fdatasync(f.Fd()); errno {
		case 0:
			return nil
		case syscall.EINTR:
		default:
			return errno
		}
	}
}

// fdatasync tells Go's scheduler beforehand that the call blocks. A goroutine in an ordinary
// system call keeps its processor until a monitor has seen it there twice, and that looks only
// every 10 ms once it has found nothing for a while. Syncs are shorter, so as many of them as
// there are cores can keep the connections from reading the next batches. On two cores that
// cost a synced produce 8 to 15 % (e2e/bench/FIGURES.md).
//
// Between the two calls of the runtime the stack must not grow.
//
//go:nosplit
//go:norace
func fdatasync(fd uintptr) syscall.Errno {
	entersyscallblock()
	_, _, errno := syscall.RawSyscall6(syscall.SYS_FDATASYNC, fd, 0, 0, 0, 0, 0)
	exitsyscall()
	return errno
}

// Go keeps these two as they are for programs that link to them: go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()
