package space

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// Statfs is the size of the volume of dir, and what unprivileged users may still write to it.
func Statfs(dir string) (size, free int64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, fmt.Errorf("free space of %s: %w", dir, err)
	}
	size, free = volumeBytes(&st)
	return size, free, nil
}

func volumeBytes(st *unix.Statfs_t) (size, free int64) {
	unit := blockUnit(st)
	return int64(st.Blocks) * unit, int64(st.Bavail) * unit
}
