package persistence

import (
	"os"

	"golang.org/x/sys/unix"
)

// fsyncCoversMaps says that an fsync also writes what was changed through a memory map.
const fsyncCoversMaps = true

// adviseWillNeed asks the kernel to bring a range of f into the page cache.
func adviseWillNeed(f *os.File, offset, bytes int64) {
	_ = unix.Fadvise(int(f.Fd()), offset, bytes, unix.FADV_WILLNEED) // only advice
}
