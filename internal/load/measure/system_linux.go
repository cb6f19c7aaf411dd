package measure

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

func processAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// finalUsage keeps the samples: Linux's rusage counts the parent's memory into a child's peak.
func finalUsage(sampled Usage, _ *os.ProcessState) Usage { return sampled }

// SyncDisk writes the dirty pages of the file system that holds f.
func SyncDisk(f *os.File) error { return unix.Syncfs(int(f.Fd())) }

// DropFromCache evicts the clean pages of f. It needs no privilege.
func DropFromCache(f *os.File) error { return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }
