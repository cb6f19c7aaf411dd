package local

import (
	"errors"
	"io"
	"os"
	"syscall"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

// describes reports whether f, which has the recorded name, is the recorded file and
// so may be truncated. Device numbers change with reboots and mounts, and on some file
// systems inode numbers change with them; then the first bytes decide.
func describes(r file.Record, f *os.File) (bool, error) {
	device, inode, err := identity(f)
	if err != nil {
		return false, err
	}
	if device == r.Device || r.Head.Len == 0 {
		return inode == r.Inode, nil
	}
	first := make([]byte, min(max(r.Head.Len, 0), file.HeadMax))
	_, err = f.ReadAt(first, 0)
	if errors.Is(err, io.EOF) { // the first write did not reach the disk whole
		return inode == r.Inode, nil
	}
	// What was never committed may be anything after a power cut.
	return err == nil && (file.HeadOf(first) == r.Head || r.Length == 0 && inode == r.Inode), err
}

// Deleted reports that somebody has removed the open file. What is written to
// it from then on would be lost.
func (w *writer) Deleted() bool {
	var st syscall.Stat_t
	if syscall.Fstat(int(w.os.Fd()), &st) != nil || st.Nlink > 0 {
		return false
	}
	// Some file systems count no links.
	var there syscall.Stat_t
	return syscall.Lstat(w.path, &there) != nil || there.Ino != st.Ino
}
