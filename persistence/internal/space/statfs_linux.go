package space

import "golang.org/x/sys/unix"

// blockUnit is the unit of the block counts. Bsize is only the preferred I/O
// size, which is far larger on virtiofs and other FUSE file systems.
func blockUnit(st *unix.Statfs_t) int64 {
	if st.Frsize > 0 {
		return int64(st.Frsize)
	}
	return int64(st.Bsize)
}
