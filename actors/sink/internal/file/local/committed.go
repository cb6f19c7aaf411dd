package local

import (
	"os"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

// MarkCommitted implements file.CommitMarker, where the file system has extended attributes.
func (w *writer) MarkCommitted(length int64) {
	conn, err := w.os.SyscallConn()
	if err != nil {
		return
	}
	_ = conn.Control(func(fd uintptr) {
		_ = unix.Fsetxattr(int(fd), file.CommittedAttribute, file.EncodeMark(length), 0)
	})
}

// markedLength returns the length of the last MarkCommitted, or 0.
func markedLength(root *os.Root, name string) int64 {
	f, err := root.Open(name)
	if err != nil {
		return 0
	}
	defer func() { _ = f.Close() }()
	var value [8]byte
	if n, err := unix.Fgetxattr(int(f.Fd()), file.CommittedAttribute, value[:]); err != nil || n != len(value) {
		return 0
	}
	return file.DecodeMark(value[:])
}
