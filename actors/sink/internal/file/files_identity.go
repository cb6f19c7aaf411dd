package file

import (
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path"
	"syscall"
)

// headMax is how much of a file's beginning identifies it.
const headMax = 4 << 10

// fileHead is the CRC-32 of the first Len bytes of a file. Len is 0 before the first
// write, and in records of older versions.
type fileHead struct {
	Len int    `json:"len"`
	CRC uint32 `json:"crc"`
}

func headOf(first []byte) fileHead {
	first = first[:min(len(first), headMax)]
	return fileHead{len(first), crc32.ChecksumIEEE(first)}
}

// describes reports whether f, which has the recorded name, is the recorded file and
// so may be truncated. Device numbers change with reboots and mounts, and on some file
// systems inode numbers change with them; then the first bytes decide.
func (r fileRecord) describes(f *os.File) (bool, error) {
	device, inode, err := identity(f)
	if err != nil {
		return false, err
	}
	if device == r.Device || r.Head.Len == 0 {
		return inode == r.Inode, nil
	}
	first := make([]byte, min(max(r.Head.Len, 0), headMax))
	_, err = f.ReadAt(first, 0)
	if errors.Is(err, io.EOF) { // the first write did not reach the disk whole
		return inode == r.Inode, nil
	}
	// What was never committed may be anything after a power cut.
	return err == nil && (headOf(first) == r.Head || r.Length == 0 && inode == r.Inode), err
}

// deleted reports, and logs, that somebody has removed the open file. What is written to
// it from then on would be lost.
func (f *file) deleted() bool {
	var st syscall.Stat_t
	if f.os == nil || syscall.Fstat(int(f.os.Fd()), &st) != nil || st.Nlink > 0 {
		return false
	}
	name := path.Join(f.rec.Dir, f.rec.Path)
	var there syscall.Stat_t
	if syscall.Lstat(name, &there) == nil && there.Ino == st.Ino {
		return false // some file systems count no links
	}
	f.set.env.Log.Warn("file was deleted while it was being written; beginning a new one", "file", name)
	return true
}
