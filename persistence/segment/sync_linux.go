package segment

import (
	"errors"
	"os"
	"runtime"
	"syscall"
)

// Fdatasync makes the content of f durable.
func Fdatasync(f *os.File) error {
	defer runtime.KeepAlive(f)
	for {
		if err := syscall.Fdatasync(int(f.Fd())); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}
