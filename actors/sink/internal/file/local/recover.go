package local

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/durable"
)

func (b *backend) Recover(rec file.Record) (file.Recovered, error) {
	root, err := b.rootOf(rec.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return file.Recovered{}, nil
	}
	if err != nil {
		return file.Recovered{}, err
	}
	name, err := findFile(root, rec)
	if err != nil || name == "" {
		return file.Recovered{}, err
	}
	info, err := root.Stat(name)
	if err != nil {
		return file.Recovered{}, err
	}
	marked, hasMarks := markedLength(root, name)
	rec.Length = max(rec.Length, marked)
	if info.Size() <= rec.Length || !b.Replays || (b.Portable || rec.Renaming) && name == rec.Final {
		return file.Recovered{Path: name, Size: info.Size()}, nil
	}
	if !hasMarks && !b.Portable {
		if err := b.saveTail(root, name, rec.Length, info.Size()); err != nil {
			return file.Recovered{}, err
		}
	}
	return file.Recovered{Path: name, Size: rec.Length, Dropped: info.Size() - rec.Length}, truncate(root, name, rec.Length)
}

// findFile is the name under which the file of rec stands: its own, or its
// final one where somebody has renamed it; "" where it is gone.
func findFile(root *os.Root, rec file.Record) (string, error) {
	for _, name := range []string{rec.Path, rec.Final} {
		f, err := root.Open(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return "", err
		}
		same, err := describes(rec, f)
		_ = f.Close()
		if err != nil {
			return "", err
		}
		if same {
			return name, nil
		}
	}
	return "", nil
}

// truncate shortens a file, durably.
func truncate(root *os.Root, name string, length int64) error {
	f, err := root.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if err = f.Truncate(length); err == nil {
		err = syncData(f)
	}
	return errors.Join(err, f.Close())
}

// orphansMost bounds how many entries below the sink's directory are looked at
// for files that nobody closed.
const orphansMost = 200_000

var errEnough = errors.New("enough")

// AdoptOrphans implements file.OrphanAdopter. A lock tells that a file is being written.
func (b *backend) AdoptOrphans(ctx context.Context, finalName func(string) string, idleSince time.Time) {
	root, err := os.OpenRoot(b.Dir)
	if err != nil {
		return // nothing is there yet
	}
	defer func() { _ = root.Close() }()
	looked := 0
	err = fs.WalkDir(root.FS(), ".", func(name string, d fs.DirEntry, err error) error {
		if looked++; looked > orphansMost || ctx.Err() != nil {
			return errEnough
		}
		if err != nil {
			return nil // a folder that cannot be read, or is gone
		}
		if final := finalName(name); final != "" && d.Type().IsRegular() {
			b.adopt(root, name, final, idleSince)
		}
		return nil
	})
	if errors.Is(err, errEnough) && ctx.Err() == nil {
		b.Log.Warn("stopped searching for orphaned in-use files: too many directory entries", "path", b.Dir, "entries", orphansMost)
	}
}

func (b *backend) adopt(root *os.Root, name, final string, idleSince time.Time) {
	f, err := root.OpenFile(name, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrPermission) {
		f, err = root.Open(name) // enough for a lock on a local disk
	}
	if err != nil {
		return
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil || info.ModTime().After(idleSince) || final == name && info.Size() > 0 {
		return
	}
	log := b.Log.With("file", path.Join(b.Dir, name), "size", info.Size())
	if err := lockFile(f); err != nil {
		if !errors.Is(err, errLocked) {
			log.Warn("cannot lock orphaned in-use file; rename it by hand if nothing writes to it", "err", err)
		}
		return
	}
	if info.Size() == 0 {
		if err := root.Remove(name); err == nil {
			log.Info("removed empty orphaned in-use file")
		}
		return
	}
	dirs, err := renameFree(root, name, final)
	if err == nil {
		err = syncDirs(dirs)
	}
	if err != nil {
		log.Warn("cannot rename orphaned in-use file", "err", err)
		return
	}
	log.Info("renamed orphaned in-use file of an earlier agent", "name", final)
}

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
