package taildir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// inodeIndex finds files by inode whatever their names are: one that was renamed
// away from the pattern may still hold unread lines. Each directory is read once
// until the index is cleared, however many files are looked for.
type inodeIndex map[string]*dirInodes

type dirInodes struct {
	dev   uint64
	files map[uint64]found
	stems map[string][]found // by each prefix of a name that a separator follows; see withStem
	err   error              // files may be incomplete
}

// find looks for a regular file in dir. The device is not compared, because its
// number can change with each mount.
func (x inodeIndex) find(dir string, inode uint64) (found, bool) {
	m, ok := x.read(dir).files[inode]
	return m, ok
}

// withStem lists the files of dir whose names begin with stem and a separator.
func (x inodeIndex) withStem(dir, stem string) []found {
	d := x.read(dir)
	if d.stems == nil {
		d.stems = map[string][]found{}
		for _, m := range d.files {
			for _, stem := range stemsOf(m.path) {
				d.stems[stem] = append(d.stems[stem], m)
			}
		}
	}
	return d.stems[stem]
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
		d = &dirInodes{files: map[uint64]found{}}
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
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if !e.Type().IsRegular() {
			continue
		}
		info, statErr := e.Info()
		if statErr != nil {
			if !errors.Is(statErr, fs.ErrNotExist) {
				err = statErr
			}
			continue
		}
		if id, ok := fileio.IDOf(info); ok {
			d.files[id.Inode] = found{path: filepath.Join(dir, e.Name()), id: id, size: info.Size(), mtime: info.ModTime()}
		}
	}
	return err
}
