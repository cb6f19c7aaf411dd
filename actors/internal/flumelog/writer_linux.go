package flumelog

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// hasWriter reports whether a process has f open for writing: the kernel refuses a read
// lease then. It answers only the file's owner and root, and only for local file systems.
func hasWriter(f *os.File) (open, known bool) {
	var fs unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &fs) != nil {
		return false, false
	}
	switch uint32(fs.Type) {
	case unix.NFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC:
		return false, false // they also refuse leases on files that nobody writes
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_RDLCK) // closing f ends it
	open = errors.Is(err, unix.EAGAIN)
	return open, open || err == nil
}
