package filelease

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// HasWriter asks the kernel whether a process has f open for writing: a read lease
// is refused then. It needs the file's owner or CAP_LEASE.
func HasWriter(f *os.File) (open, known bool) {
	var fs unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &fs) != nil || remoteFileSystems[uint32(fs.Type)] {
		return false, false
	}
	switch _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_RDLCK); {
	case err == nil:
		_, _ = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // closing f releases it too
		return false, true
	case errors.Is(err, unix.EAGAIN):
		return true, true
	}
	return false, false
}

// remoteFileSystems have writers that this kernel does not see. NFS and SMB also refuse
// leases on files that nobody writes.
var remoteFileSystems = map[uint32]bool{
	unix.NFS_SUPER_MAGIC: true, unix.SMB_SUPER_MAGIC: true, unix.SMB2_SUPER_MAGIC: true, unix.CIFS_SUPER_MAGIC: true,
	unix.FUSE_SUPER_MAGIC: true, unix.V9FS_MAGIC: true, unix.CEPH_SUPER_MAGIC: true, unix.AFS_SUPER_MAGIC: true,
	unix.AFS_FS_MAGIC: true, unix.OCFS2_SUPER_MAGIC: true,
	0x01161970: true, // GFS2
	0x0bd00bd0: true, // Lustre
	0x47504653: true, // GPFS
}
