package local

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/durable"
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

// markedLength returns the length of the last MarkCommitted, or 0, and whether the file can have one.
func markedLength(root *os.Root, name string) (length int64, supported bool) {
	f, err := root.Open(name)
	if err != nil {
		return 0, false
	}
	defer func() { _ = f.Close() }()
	var value [8]byte
	if n, err := unix.Fgetxattr(int(f.Fd()), file.CommittedAttribute, value[:]); err == nil {
		return file.DecodeMark(value[:n]), true
	}
	return 0, unix.Fsetxattr(int(f.Fd()), file.CommittedAttribute, file.EncodeMark(0), unix.XATTR_CREATE) == nil
}

// saveTail durably copies the bytes [from, to) of a file to a hidden one beside it. Without marks, they
// may be events that were committed after a disk snapshot.
func (b *backend) saveTail(root *os.Root, name string, from, to int64) error {
	f, err := root.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	// The file's own name may leave no room for a suffix.
	sum := sha256.Sum256(fmt.Append(nil, name, " ", from, to))
	hidden := filepath.Join(filepath.Dir(name), fmt.Sprintf(".sluice-tail-%x", sum[:8]))
	tail, err := root.OpenFile(hidden, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(tail, io.NewSectionReader(f, from, to-from))
	if err := errors.Join(err, tail.Sync(), tail.Close()); err != nil {
		return err
	}
	hidden = filepath.Join(root.Name(), hidden)
	b.Log.Warn("saved the truncated end of a file that has no extended attributes; delete the copy unless this node started from a disk snapshot",
		"file", filepath.Join(root.Name(), name), "copy", hidden)
	return durable.SyncDir(filepath.Dir(hidden))
}
