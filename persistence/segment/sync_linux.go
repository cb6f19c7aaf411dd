package segment

import (
	"errors"
	"os"
	"runtime"
	"syscall"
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

func fdatasyncSmall(f *os.File) error {
	defer runtime.KeepAlive(f)
	for {
		if err := syscall.Fdatasync(int(f.Fd())); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}
