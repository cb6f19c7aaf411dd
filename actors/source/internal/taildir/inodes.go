package taildir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// inodeIndex finds files by inode whatever their names are: one that was renamed
// away from the pattern may still hold unread lines. Each directory is read once
// until the index is cleared, however many files are looked for.
type inodeIndex map[string]*dirInodes

type dirInodes struct {
	dev       uint64
	at, mtime time.Time // when it was read, and its time then
	dirs      []found   // by time
	siblings  *siblings // once they were needed
	files     map[uint64]found
	heads     map[uint64]*fileHead // as far as they were needed
	err       error                // files may be incomplete
}

// find looks for a regular file in dir. The device is not compared, because its
// number can change with each mount.
func (x inodeIndex) find(dir string, inode uint64) (found, bool) {
	m, ok := x.read(dir).files[inode]
	return m, ok
}

// head reads the first bytes of a file of dir, once unless the file has left its path.
func (x inodeIndex) head(dir string, m found) (h *fileHead, err error) {
	d := x.read(dir)
	h = d.heads[m.id.Inode]
	if h == nil {
		h, err = readHead(m)
		if !vanishedBy(err) { // m may be from an earlier listing
			d.heads[m.id.Inode] = h
		}
	}
	return h, err
}

// deleted reports whether dir is there without the file. If dir cannot be read, or
// another file system is mounted now, or none, nobody knows.
func (x inodeIndex) deleted(dir string, id fileio.FileID) bool {
	d := x.read(dir)
	_, there := d.files[id.Inode]
	return d.err == nil && d.dev == id.Dev && !there
}

func (x inodeIndex) read(dir string) *dirInodes {
	d := x[dir]
	if d == nil {
		d = &dirInodes{files: map[uint64]found{}, heads: map[uint64]*fileHead{}}
		d.err = d.fill(dir)
		x[dir] = d
	}
	return d
}

func (d *dirInodes) fill(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	id, _ := fileio.IDOf(info)
	d.dev = id.Dev
	d.at = time.Now()
	d.mtime = info.ModTime()
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if !e.Type().IsRegular() && !e.IsDir() {
			continue
		}
		info, statErr := e.Info()
		if statErr != nil {
			if !errors.Is(statErr, fs.ErrNotExist) {
				err = statErr
			}
			continue
		}
		if e.IsDir() {
			d.dirs = append(d.dirs, found{path: filepath.Join(dir, e.Name()), mtime: info.ModTime()})
		} else if id, ok := fileio.IDOf(info); ok {
			d.files[id.Inode] = found{path: filepath.Join(dir, e.Name()), id: id, size: info.Size(), mtime: info.ModTime()}
		}
	}
	slices.SortFunc(d.dirs, olderFirst)
	return err
}
