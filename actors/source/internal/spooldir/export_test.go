package spooldir

import (
	"errors"
	"os"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/actors/source/internal/writers"
)

// DenyLeases is as if files had another owner. It returns what undoes that.
func DenyLeases() (undo func()) {
	probeLease = func(*os.File) writers.State { return writers.Unknown }
	return func() { probeLease = writers.Probe }
}

// DeleteAfter sets how long files of unknown writers are kept. It returns what undoes that.
func DeleteAfter(d time.Duration) (undo func()) {
	before := deleteAfter
	deleteAfter = d
	return func() { deleteAfter = before }
}

// WatchSyncs has tests see, or refuse, each sync of a directory. It returns what
// undoes that.
func WatchSyncs(watch func(dir string) error) (undo func()) {
	before := fileio.SyncDir
	fileio.SyncDir = func(dir string) error { return errors.Join(watch(dir), before(dir)) }
	return func() { fileio.SyncDir = before }
}

// ParseFlumeMeta shows tests what a file of progress says.
func ParseFlumeMeta(text []byte) (file string, offset int64, err error) {
	m, err := parseFlumeMeta(text)
	return m.file, m.offset, err
}
