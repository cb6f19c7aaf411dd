package space

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestFreeSpaceIsCountedInFrsizeUnits(t *testing.T) {
	size, free := volumeBytes(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 1000, Bavail: 10})
	if size != 1000*4096 || free != 10*4096 {
		t.Errorf("size %d, free %d; want %d, %d", size, free, 1000*4096, 10*4096)
	}
}
