// Package fileio is what the sources that read files share: file identity,
// checksums of what was read, and atomic writes of position files.
package fileio

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"time"
)

// FileID is what a file is, whatever it is called.
type FileID struct{ Dev, Inode uint64 }

// IDOf is false where the file system has no inodes.
func IDOf(info fs.FileInfo) (FileID, bool) {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return FileID{}, false
	}
	return FileID{Dev: uint64(st.Dev), Inode: st.Ino}, true
}

// MissingDir rewords err if it says that dir does not exist.
func MissingDir(dir string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the directory %s does not exist", dir)
	}
	return err
}

// RestAfter is how long to wait before repeating a pass over all files that took
// cost. It keeps such passes to about a tenth of the time, however many files there
// are; otherwise their number would grow with the files too.
func RestAfter(cost time.Duration) time.Duration {
	return min(10*cost, max(10*time.Second, cost))
}
