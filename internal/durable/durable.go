// Package durable replaces and renames files so that the change survives a power cut.
package durable

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
)

// File is a file that is replaced as a whole: readers and a crash meet the old content or the
// new one, never a part. Its directory must exist.
type File struct {
	Path string
	Mode fs.FileMode // default 0600; the umask does not apply
	// Temp is where the content is written first. The default is a new hidden name, which is
	// safe for several writers. With a fixed one, crashes leave at most one file behind.
	Temp string
	// KeepOwner lets the node's user read a file that root has replaced.
	KeepOwner bool
	// SyncDir replaces the package's, for fault injection.
	SyncDir func(dir string) error
}

// Replace writes content, fsyncs it, renames it to Path and fsyncs the directory.
func (f File) Replace(content []byte) error {
	return f.ReplaceFunc(func(string) []byte { return content })
}

// ReplaceFunc is Replace for content that depends on the new file, whose name it is given.
func (f File) ReplaceFunc(content func(temp string) []byte) error {
	temp, err := f.create()
	if err != nil {
		return err
	}
	return f.commit(temp, content(temp.Name()))
}

func (f File) create() (*os.File, error) {
	if f.Temp == "" {
		return os.CreateTemp(filepath.Dir(f.Path), ".sluice-*.tmp")
	}
	_ = os.Remove(f.Temp) // left by a crash; if it stays, opening fails
	return os.OpenFile(f.Temp, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
}

func (f File) commit(temp *os.File, content []byte) error {
	_, err := temp.Write(content)
	if err = errors.Join(err, f.setAccess(temp), temp.Sync(), temp.Close()); err == nil {
		err = os.Rename(temp.Name(), f.Path)
	}
	if err != nil {
		_ = os.Remove(temp.Name())
		return err
	}
	if f.SyncDir != nil {
		return f.SyncDir(filepath.Dir(f.Path))
	}
	return SyncDir(filepath.Dir(f.Path))
}

func (f File) setAccess(temp *os.File) error {
	if old, err := os.Stat(f.Path); err == nil && f.KeepOwner {
		if owner, ok := old.Sys().(*syscall.Stat_t); ok && (os.Geteuid() == 0 || int(owner.Uid) != os.Geteuid()) {
			if err := temp.Chown(int(owner.Uid), int(owner.Gid)); err != nil {
				return err
			}
		}
	}
	if f.Mode == 0 {
		return nil
	}
	return temp.Chmod(f.Mode)
}

// Rename renames a file or directory, and fsyncs both parents.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(SyncDir(filepath.Dir(to)), SyncDir(filepath.Dir(from)))
}

// SyncDir makes the names in dir durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// MakeDir is os.MkdirAll, and makes the names durable.
func MakeDir(dir string, perm os.FileMode) error {
	parent := filepath.Dir(dir)
	if info, err := os.Stat(dir); err == nil && info.IsDir() {
		_ = SyncDir(parent) // in case its maker was killed; the parent may be read-only
		return nil
	}
	if parent != dir {
		if err := MakeDir(parent, perm); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(dir, perm); err != nil {
		return err
	}
	if err := SyncDir(parent); !errors.Is(err, os.ErrPermission) { // it may be unreadable
		return err
	}
	return nil
}

// SameFile reports whether two paths lead to one existing file or directory.
func SameFile(a, b string) bool {
	one, errA := os.Stat(a)
	two, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(one, two)
}

// LockDir takes an advisory lock on dir, for processes that change its files. how is as for flock(2).
// After an error, unlock does nothing.
func LockDir(dir string, how int) (unlock func(), err error) {
	f, err := os.Open(dir)
	if err != nil {
		return func() {}, err
	}
	for err = syscall.EINTR; errors.Is(err, syscall.EINTR); {
		err = syscall.Flock(int(f.Fd()), how)
	}
	if err != nil {
		return func() {}, errors.Join(&fs.PathError{Op: "lock", Path: dir, Err: err}, f.Close())
	}
	return sync.OnceFunc(func() {
		_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) // a forked child could keep it beyond Close
		_ = f.Close()
	}), nil
}

var lockRetry = backoff.Policy{Min: time.Millisecond, Max: 10 * time.Millisecond}

// AwaitLock takes an exclusive [LockDir]. It fails with EWOULDBLOCK after limit, or when ctx ends.
// It polls because flock cannot be interrupted.
func AwaitLock(ctx context.Context, dir string, limit time.Duration) (unlock func(), err error) {
	err = backoff.Retry(ctx, lockRetry.For(limit).On(syscall.EWOULDBLOCK), func() (err error) {
		unlock, err = LockDir(dir, syscall.LOCK_EX|syscall.LOCK_NB)
		return err
	})
	return unlock, err
}

// Locked reports whether a file or directory has an exclusive lock.
func Locked(path string) bool {
	unlock, err := LockDir(path, syscall.LOCK_SH|syscall.LOCK_NB)
	unlock()
	return errors.Is(err, syscall.EWOULDBLOCK)
}

// WithDirLock calls do under an exclusive [LockDir].
func WithDirLock(dir string, do func() error) error {
	unlock, err := LockDir(dir, syscall.LOCK_EX)
	if err != nil {
		return err
	}
	defer unlock()
	return do()
}
