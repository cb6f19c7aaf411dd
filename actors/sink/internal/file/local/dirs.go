package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

// dirEntry is a directory below root, or an absolute path where root is nil.
type dirEntry struct {
	root *os.Root
	name string
}

// syncDirs makes new entries of directories durable.
func syncDirs(dirs []dirEntry) error {
	done := map[dirEntry]bool{}
	for _, d := range dirs {
		if done[d] {
			continue
		}
		done[d] = true
		var f *os.File
		var err error
		if d.root == nil {
			f, err = os.Open(d.name)
		} else {
			f, err = d.root.Open(d.name)
		}
		if errors.Is(err, fs.ErrNotExist) {
			continue // somebody has removed it, with all that was in it
		}
		if err == nil {
			err = errors.Join(f.Sync(), f.Close())
		}
		if err != nil {
			return fmt.Errorf("sync directory %s: %w", d.name, err)
		}
	}
	return nil
}

// ownRoot is the root of new files; it is made where it is missing.
func (b *backend) ownRoot() (*os.Root, error) {
	b.dropMoved(b.Dir)
	root, err := b.rootOf(b.Dir)
	if !errors.Is(err, fs.ErrNotExist) {
		return root, err
	}
	var missing []string
	for dir := b.Dir; ; dir = path.Dir(dir) {
		if _, err := os.Stat(dir); err == nil || dir == "/" {
			break
		}
		missing = append(missing, dir)
	}
	if err := os.MkdirAll(b.Dir, 0o755); err != nil {
		return nil, err
	}
	b.mu.Lock()
	for _, dir := range missing {
		b.dirs = append(b.dirs, dirEntry{nil, path.Dir(dir)})
	}
	b.mu.Unlock()
	return b.rootOf(b.Dir)
}

// dropMoved forgets the root of dir if that path names another directory, or none: somebody has
// removed or recreated the open one. The old root stays open for the work that is pending in it.
func (b *backend) dropMoved(dir string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	root := b.roots[dir]
	if root == nil {
		return
	}
	was, err := root.Stat(".")
	is, errNow := os.Stat(dir)
	if err == nil && errNow == nil && os.SameFile(was, is) {
		return
	}
	b.moved = append(b.moved, root)
	delete(b.roots, dir)
}

// rootOf opens dir, once. Nothing that is named by a record's headers can lead
// out of it, not even by a symbolic link.
func (b *backend) rootOf(dir string) (*os.Root, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if root := b.roots[dir]; root != nil {
		return root, nil
	}
	root, err := os.OpenRoot(dir)
	if err == nil {
		b.roots[dir] = root
	}
	return root, err
}

func (b *backend) closeRoots() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, root := range b.roots {
		_ = root.Close()
	}
	clear(b.roots)
	for _, root := range b.moved {
		_ = root.Close()
	}
	b.moved = nil
}

// makeDirs makes dir and its parents below root.
func (b *backend) makeDirs(root *os.Root, dir string) error {
	if dir == "." {
		return nil
	}
	if info, err := root.Stat(dir); err == nil && info.IsDir() {
		return nil
	}
	at := "."
	for part := range strings.SplitSeq(dir, "/") {
		parent := at
		at = path.Join(at, part)
		err := root.Mkdir(at, 0o755)
		switch {
		case err == nil:
			b.mu.Lock()
			b.dirs = append(b.dirs, dirEntry{root, parent})
			b.mu.Unlock()
		case !errors.Is(err, fs.ErrExist):
			return err
		default:
			if err := followable(root, at); err != nil {
				return err
			}
		}
	}
	return nil
}

// followable says what to do about a symbolic link that root does not follow.
func followable(root *os.Root, name string) error {
	_, err := root.Stat(name)
	if err == nil {
		return nil
	}
	if info, is := root.Lstat(name); is == nil && info.Mode()&fs.ModeSymlink != 0 {
		return fmt.Errorf("%s is a symbolic link that points outside %s and is not followed; use a bind mount instead (mount --bind): %w", name, root.Name(), err)
	}
	return err
}

// creatable says why no files can be made in dir, which is made if it is missing.
func creatable(dir string) error {
	err := writable(dir)
	if parent := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && parent != dir {
		return creatable(parent)
	}
	return err
}

// present says why no files can be made in dir, which must exist.
func present(dir string) error {
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("directory %s does not exist: create it; events wait in the channel", dir)
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory; events wait in the channel", dir)
	}
	return writable(dir)
}

// Screen implements file.Screener.
func (b *backend) Screen(ctx context.Context, names []string) ([]error, error) {
	return file.ScreenFolders(ctx, b.Location, names, 1, b.checkFolder)
}

func (b *backend) checkFolder(_ context.Context, folder string) (refusal, err error) {
	root, err := b.ownRoot()
	if err != nil {
		return nil, err
	}
	for ; ; folder = path.Dir(folder) {
		full := path.Join(b.Dir, folder)
		info, err := root.Stat(folder)
		if err == nil && !info.IsDir() {
			return fmt.Errorf("%s is not a directory", full), nil
		}
		if err == nil {
			return classify(writable(full))
		}
		switch link, lerr := root.Lstat(folder); {
		case lerr == nil && link.Mode()&fs.ModeSymlink != 0:
			return followable(root, folder), nil
		case folder == ".":
			return nil, err
		case errors.Is(err, syscall.ENAMETOOLONG):
			return err, nil
		}
		// Whatever stopped Stat is met again at the parent, or by Stage.
	}
}

func classify(cause error) (refusal, err error) {
	if errors.Is(cause, fs.ErrPermission) || errors.Is(cause, syscall.EROFS) || errors.Is(cause, syscall.ENAMETOOLONG) {
		return cause, nil
	}
	return nil, cause
}
