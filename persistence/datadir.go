package persistence

import (
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/segment"
)

// dataDir is the store's directory: its layout, its lock, and the small files beside
// Badger and the segments. It works whether or not Badger can be opened.
// Only its format changes once the store is open.
type dataDir struct {
	path      string
	opt       *Options
	files     *segment.Files // open segments of all logs
	shared    *sharedlog.Log
	cipher    *encryption.Cipher // nil: the store is not encrypted
	lock      *os.File
	id        string
	boot      [16]byte
	restoring bool // in Restore.Finish only
	repairing bool // in Repair only, once the damage is accepted

	plain     atomic.Int32 // the storeFormat, without encryption
	upgrading sync.Mutex
}

func newDataDir(path string, opt *Options) *dataDir {
	return &dataDir{path: path, opt: opt, files: segment.NewFiles(opt.OpenFiles), shared: new(sharedlog.Log), boot: bootID(opt.BootID)}
}

func (dd *dataDir) badgerDir() string  { return filepath.Join(dd.path, "badger") }
func (dd *dataDir) segmentDir() string { return filepath.Join(dd.path, "segments") }

// writeFile replaces a small file: the old content or the new, never a mix.
func (dd *dataDir) writeFile(name string, content []byte) error {
	path := filepath.Join(dd.path, name)
	syncDir := func(dir string) error { return segment.SyncDir(dd.opt.Faults, dir) }
	return durable.File{Path: path, Temp: path + ".new", SyncDir: syncDir}.Replace(content)
}

func (dd *dataDir) closeSegments() {
	dd.files.Close()
	dd.shared.Close()
}
