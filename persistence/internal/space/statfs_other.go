//go:build !linux

package space

import "golang.org/x/sys/unix"

// blockUnit is the unit of the block counts; macOS and the BSDs call it Bsize.
func blockUnit(st *unix.Statfs_t) int64 { return int64(st.Bsize) }
