package local

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"time"
)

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
