//go:build unix

package local

import (
	"os"
	"syscall"
)

// writable says whether files can be made in dir.
func writable(dir string) error {
	const writeAndSearch = 2 | 1
	if err := syscall.Access(dir, writeAndSearch); err != nil {
		return &os.PathError{Op: "write to", Path: dir, Err: err}
	}
	return nil
}

// identity is what tells a file from another that takes its name.
func identity(f *os.File) (device, inode uint64, err error) {
	var st syscall.Stat_t
	if err := syscall.Fstat(int(f.Fd()), &st); err != nil {
		return 0, 0, &os.PathError{Op: "stat", Path: f.Name(), Err: err}
	}
	return uint64(st.Dev), uint64(st.Ino), nil
}

// flock is the system's; tests put that of another file system here.
var flock = syscall.Flock

// lockFile marks f as being written. After nil nobody else does that. After
// errLocked somebody does, and after any other error it cannot be told: a file
// system may know no locks, and NFS wants f to be open for writing.
func lockFile(f *os.File) error { return flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }

const errLocked = syscall.EWOULDBLOCK
