package local

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// beginWriteOut has n bytes of f, from at on, written to the disk, and does not wait.
// What goes wrong is told by the next sync.
func beginWriteOut(f *os.File, at, n int64) {
	_ = unix.SyncFileRange(int(f.Fd()), at, n, unix.SYNC_FILE_RANGE_WRITE)
}

// syncData makes the bytes and the length of f durable.
func syncData(f *os.File) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var done error
	err = raw.Control(func(fd uintptr) {
		for {
			if done = syscall.Fdatasync(int(fd)); done != syscall.EINTR {
				return
			}
		}
	})
	if err != nil {
		return err
	}
	return done
}

const errNoAttribute = syscall.ENODATA
