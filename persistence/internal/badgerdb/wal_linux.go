package badgerdb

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

// dirtyPages marks a range of f as modified without changing a byte. On a full disk, and before
// Linux 5.14, it does nothing.
func dirtyPages(f *os.File, offset int64, bytes int) {
	if pages, err := unix.Mmap(int(f.Fd()), offset, bytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED); err == nil {
		_ = unix.Madvise(pages, unix.MADV_POPULATE_WRITE)
		_ = unix.Munmap(pages)
	}
}
