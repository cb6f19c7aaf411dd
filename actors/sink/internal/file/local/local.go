// Package local is the Backend of the file sinks for a local or mounted file system.
// A file is written under its in-use name, made durable by fdatasync, recovered by
// truncation and published by a rename.
package local

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"sync"
	"syscall"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

// backend is safe for concurrent use. It reaches every file through an os.Root, so a path
// that is made of event headers cannot leave the sink's directory.
type backend struct {
	file.Location // never changes after Open

	// syncing is held during SyncNames, and is taken before mu. Without it a second call could
	// find dirs empty, and return while the first is still syncing the directories that it needs.
	syncing sync.Mutex
	// syncErr is the first failed fsync of a directory, and is never cleared: the kernel may
	// have dropped the changes, so a retry that succeeds would prove nothing. Guarded by syncing.
	syncErr error

	// mu guards the fields below.
	mu sync.Mutex
	// roots are the open directories by absolute path: Dir, and those of recovered records.
	roots map[string]*os.Root
	// moved are roots whose directory was removed or replaced. They stay open until Close,
	// because entries of dirs may refer to them.
	moved []*os.Root
	// dirs have entries that are not durable yet. The next SyncNames takes and syncs them.
	dirs []dirEntry
}

// Open is a file.Open. The location's Dir must be absolute.
func Open(at file.Location) (file.Backend, error) {
	if !path.IsAbs(at.Dir) {
		return nil, fmt.Errorf("directory %s is not absolute", at.Dir)
	}
	b := &backend{Location: at, roots: map[string]*os.Root{}}
	if at.RecoverOnly {
		return b, nil
	}
	if at.MakeDir && !at.VerifyOnly {
		if _, err := b.ownRoot(); err != nil {
			return nil, err
		}
	}
	if err := b.Check(); err != nil {
		b.Close()
		return nil, err
	}
	return b, nil
}

func (b *backend) Check() error {
	if b.MakeDir {
		return creatable(b.Dir)
	}
	return present(b.Dir)
}

func (b *backend) Stage(_ context.Context, rec *file.Record) (file.Writer, error) {
	root, err := b.ownRoot()
	if err != nil {
		return nil, err
	}
	if err := b.makeDirs(root, path.Dir(rec.Path)); err != nil {
		return nil, err
	}
	if rec.Final != rec.Path {
		// Prepare the final name first: if it were taken, Publish would have to pick another.
		if err := b.makeDirs(root, path.Dir(rec.Final)); err != nil {
			return nil, err
		}
		if _, err := root.Lstat(rec.Final); err == nil {
			return nil, file.ErrNameTaken
		}
	}
	// O_EXCL keeps two sinks, or two runs of one, from appending to the same file.
	f, err := root.OpenFile(rec.Path, os.O_CREATE|os.O_EXCL|os.O_RDWR|os.O_APPEND, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return nil, file.ErrNameTaken
	}
	if err != nil {
		return nil, err
	}
	// Recover truncates only the file with this identity, never another that took its name.
	if rec.Device, rec.Inode, err = identity(f); err != nil {
		_ = f.Close()
		return nil, err
	}
	if rec.Original != nil {
		if info, err := root.Stat(rec.Original.Path); err == nil { // a missing original ends the repack later
			_ = f.Chmod(info.Mode()) // not every file system has modes
		}
	}
	_ = lockFile(f) // not every file system can
	// Without an fsync of the directory, a power loss could drop the file with its committed events.
	b.changed(dirEntry{root, path.Dir(rec.Path)})
	return &writer{os: f, path: path.Join(rec.Dir, rec.Path)}, nil
}

func (b *backend) Publish(rec file.Record) error {
	root, err := b.rootOf(rec.Dir)
	if err != nil {
		return err
	}
	dirs, err := renameFree(root, rec.Path, rec.Final)
	b.changed(dirs...)
	return err
}

func (b *backend) Discard(rec file.Record) error {
	root, err := b.rootOf(rec.Dir)
	if err == nil {
		err = root.Remove(rec.Path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (b *backend) changed(dirs ...dirEntry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.dirs = append(b.dirs, dirs...)
}

func (b *backend) SyncNames() error {
	b.syncing.Lock()
	defer b.syncing.Unlock()
	if b.syncErr == nil {
		b.mu.Lock()
		dirs := b.dirs
		b.dirs = nil
		b.mu.Unlock()
		b.syncErr = syncDirs(dirs)
	}
	return b.syncErr
}

func (b *backend) Close() { b.closeRoots() }

// namesMax bounds how many taken names a rename passes over.
const namesMax = 10_000

// renameFree renames from to to, or to a similar name if that is taken, so that no other
// writer's file is overwritten. It returns the directories to sync. A missing from is no
// error: a Publish that is repeated after a crash finds the file renamed already.
func renameFree(root *os.Root, from, to string) ([]dirEntry, error) {
	gone := func() bool {
		_, err := root.Lstat(from)
		return errors.Is(err, fs.ErrNotExist)
	}
	if gone() {
		return nil, nil
	}
	free := to
	for n := 1; ; n++ {
		_, err := root.Lstat(free)
		if errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err == nil && n > namesMax {
			err = fs.ErrExist
		}
		if err != nil {
			return nil, fmt.Errorf("rename %s to %s: %w", from, to, err)
		}
		free = fmt.Sprintf("%s.%d", to, n)
	}
	// A node that was replaced may publish the same committed file at this moment.
	if err := root.Rename(from, free); err != nil && !gone() {
		return nil, err
	}
	return []dirEntry{{root, path.Dir(from)}, {root, path.Dir(free)}}, nil
}

// writer is a file that is open for appending. Sync may run concurrently with the other
// methods, so it uses only os.
type writer struct {
	os   *os.File // opened with O_APPEND
	path string   // absolute, as at Stage
	size int64    // bytes written. Undo does not lower it: no Write follows an Undo
}

// writeOutBytes, a power of two, is the size of the pieces whose writeback starts before an
// fsync asks for it. Otherwise the disk would be idle between two fsyncs.
const writeOutBytes = 1 << 20

func (w *writer) Write(_ context.Context, p []byte) (int, error) {
	n, err := w.os.Write(p)
	before := w.size
	w.size += int64(n)
	// Only whole pieces: the page at the end would be written again after the next append.
	if from, to := before&^(writeOutBytes-1), w.size&^(writeOutBytes-1); to > from {
		beginWriteOut(w.os, from, to-from)
	}
	return n, err // names the file
}

func (w *writer) Undo(length int64) error { return w.os.Truncate(length) }
func (w *writer) Sync(int64) error        { return syncData(w.os) }
func (w *writer) Close() error            { return w.os.Close() }

// describes reports whether f, which has the recorded name, is the recorded file and
// so may be truncated. Device numbers change with reboots and mounts, and on some file
// systems inode numbers change with them; then the first bytes decide.
func describes(r file.Record, f *os.File) (bool, error) {
	device, inode, err := identity(f)
	if err != nil {
		return false, err
	}
	if device == r.Device || r.Head.Len == 0 {
		return inode == r.Inode, nil
	}
	first := make([]byte, min(max(r.Head.Len, 0), file.HeadMax))
	_, err = f.ReadAt(first, 0)
	if errors.Is(err, io.EOF) { // the first write did not reach the disk whole
		return inode == r.Inode, nil
	}
	// What was never committed may be anything after a power cut.
	return err == nil && (file.HeadOf(first) == r.Head || r.Length == 0 && inode == r.Inode), err
}

// Deleted reports that somebody has removed the open file. What is written to
// it from then on would be lost.
func (w *writer) Deleted() bool {
	var st syscall.Stat_t
	if syscall.Fstat(int(w.os.Fd()), &st) != nil || st.Nlink > 0 {
		return false
	}
	// Some file systems count no links.
	var there syscall.Stat_t
	return syscall.Lstat(w.path, &there) != nil || there.Ino != st.Ino
}
