package hdfs

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/hdfs"
)

// maxEntries bounds how many entries below the sink's directory are searched for orphans.
const maxEntries = 200_000

var errTooMany = errors.New("too many directory entries")

// looks are the waits before each look at the files that somebody still holds. The first
// lets a live sluice send its first bytes; by the last, a dead writer's lease has expired.
var looks = []time.Duration{0, 3 * time.Second, hdfs.LeaseSoftLimit}

type orphan struct {
	name, final string
	id          uint64
}

// AdoptOrphans implements file.OrphanAdopter. A lease tells that a file is being written.
func (b *backend) AdoptOrphans(ctx context.Context, finalName func(string) string, idleSince time.Time) {
	orphans, err := b.findInUse(ctx, finalName)
	if err != nil && ctx.Err() == nil {
		b.Log.Warn("stopped searching for orphaned in-use files; the next start searches again", "path", b.Store()+b.Dir, "err", err)
	}
	for i, wait := range looks {
		if len(orphans) == 0 {
			return
		}
		if !backoff.Sleep(ctx, wait) {
			return
		}
		orphans = slices.DeleteFunc(orphans, func(o orphan) bool {
			done, err := b.adopt(ctx, o, i > 0, idleSince)
			if err != nil && ctx.Err() == nil && !errors.Is(err, fs.ErrNotExist) {
				b.Log.Warn("cannot recover orphaned in-use file", "file", b.Store()+o.name, "err", err)
			}
			return done || ctx.Err() != nil || errors.Is(err, fs.ErrNotExist)
		})
	}
}

// findInUse walks the newest directories first, if their names are dates.
func (b *backend) findInUse(ctx context.Context, finalName func(string) string) (found []orphan, err error) {
	entries := 0
	for dirs := []string{""}; len(dirs) > 0; {
		dir := dirs[len(dirs)-1]
		dirs = dirs[:len(dirs)-1]
		err := b.client.List(ctx, path.Join(b.Dir, dir), func(info hdfs.FileInfo) error {
			if entries++; entries > maxEntries {
				return errTooMany
			}
			name := path.Join(dir, info.Name)
			if info.Type == fs.ModeDir {
				dirs = append(dirs, name)
			} else if final := finalName(name); final != "" && info.Type.IsRegular() {
				found = append(found, orphan{path.Join(b.Dir, name), path.Join(b.Dir, final), info.ID})
			}
			return nil
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			return found, err
		}
	}
	return found, nil
}

// adopt publishes or removes a file unless it is being written. done is false if a later
// look may find it abandoned.
func (b *backend) adopt(ctx context.Context, o orphan, seenBefore bool, idleSince time.Time) (done bool, err error) {
	info, err := b.client.Stat(ctx, o.name)
	if err != nil || info.ID != o.id {
		return err == nil, err
	}
	recent := info.ModTime.After(idleSince)
	if recent && !seenBefore {
		return false, nil // its writer may be between closing and renaming it
	}
	hasData, err := b.client.HasBlocks(ctx, o.name)
	if err != nil || hasData && (recent || o.final == o.name) {
		return err == nil, err
	}
	holder, err := b.client.HolderOf(ctx, o.name)
	if holder == hdfs.ThisClient {
		return true, nil
	}
	// A sluice that is killed between creating a file and recording it leaves it empty.
	// Were it alive after all, it would fail to write there, and start another file.
	if unused := holder == hdfs.OtherSluice && !hasData && seenBefore; err != nil || holder != hdfs.Nobody && !unused {
		return false, err
	}
	size, err := b.settle(ctx, o.name, noLimit)
	if err != nil || size > 0 && o.final == o.name {
		return err == nil, err
	}
	log := b.Log.With("file", b.Store()+o.name, "size", size)
	if size == 0 {
		if err = b.client.Remove(ctx, o.name); err == nil {
			log.Info("removed empty orphaned in-use file")
		}
	} else if err = b.renameFree(ctx, o.name, o.final); err == nil {
		log.Info("renamed orphaned in-use file of an earlier agent", "name", path.Base(o.final))
	}
	return err == nil, err
}
