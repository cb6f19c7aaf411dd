//go:build !linux

package measure

import (
	"errors"
	"os"
	"syscall"
)

func processAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// finalUsage is the process's rusage, since there is no /proc to sample. macOS counts its peak in bytes.
func finalUsage(_ Usage, p *os.ProcessState) Usage {
	return Usage{CPU: (p.UserTime() + p.SystemTime()).Seconds(), PeakRSS: int64(p.SysUsage().(*syscall.Rusage).Maxrss)}
}

// SyncDisk needs Linux.
func SyncDisk(*os.File) error { return errors.ErrUnsupported }

// DropFromCache needs Linux.
func DropFromCache(*os.File) error { return errors.ErrUnsupported }
