package segment

import (
	"os"

	"golang.org/x/sys/unix"
)

func punchHole(f *os.File, offset, bytes int64) error {
	for {
		err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, bytes)
		if err != unix.EINTR {
			return err
		}
	}
}
