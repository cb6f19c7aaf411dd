package badgerdb

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/space"
	"github.com/sluicehq/sluice/persistence/segment"
)

const (
	// walAhead exceeds a transaction and a readahead window together.
	walAhead = 2 << 20
	// walChunk is the default of read_ahead_kb, which may bound one request to prefetch.
	walChunk = 128 << 10
	// walKeyBytes is an upper bound of what Badger writes with each key and value.
	walKeyBytes = 48
)

// wal is the store's own descriptor of Badger's current write-ahead log, which Badger
// appends to through a memory map. It belongs to the committer.
//
// The store syncs the log itself: Badger would also flush the device for its value log, which
// is empty here, and its msync keeps a Go processor from other goroutines.
type wal struct {
	dir    string
	faults segment.Faults
	id     int
	file   *os.File
	next   string // the path of the log that Badger begins when this memtable is full

	written    int64 // an upper bound of the log's length
	prefetched int64
	allocated  int64
}

// openWAL opens the newest log of the open Badger in dir.
func openWAL(dir string, faults segment.Faults) (*wal, error) {
	_, newest, err := memtables(dir)
	if err != nil {
		return nil, err
	}
	w := &wal{dir: dir, faults: faults}
	return w, w.open(newest)
}

func (w *wal) path(id int) string { return filepath.Join(w.dir, fmt.Sprintf("%05d.mem", id)) }

func (w *wal) open(id int) error {
	f, err := os.OpenFile(w.path(id), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	w.close()
	*w = wal{dir: w.dir, faults: w.faults, id: id, file: f, next: w.path(id + 1)}
	return nil
}

// sync makes the transaction that Badger has just taken durable. It added at most so many bytes.
// A transaction lies whole in the newest log, and only a transaction makes Badger begin another.
func (w *wal) sync(bytes int) error {
	_, err := os.Lstat(w.next)
	if err == nil {
		// Badger does not sync the name of a new log.
		if err = w.open(w.id + 1); err == nil {
			err = segment.SyncDir(w.faults, w.dir)
		}
	} else if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err != nil {
		return fmt.Errorf("open the write-ahead log: %w", err)
	}
	if err := segment.Fdatasync(w.file); err != nil {
		return fmt.Errorf("fsync %s: %w", w.file.Name(), err)
	}
	w.written += int64(bytes)
	w.prefetch()
	w.allocate(bytes)
	return nil
}

// prefetch puts the page cache in place ahead of the writes. Left to readahead, Linux backs
// the map with folios of up to 2 MiB, and each sync writes a whole folio again, hundreds of
// KiB for a commit of three. Prefetched pages are small.
func (w *wal) prefetch() {
	for to := min(w.written, layout.MemtableBytes) + walAhead; w.prefetched < to; w.prefetched += walChunk {
		adviseWillNeed(w.file, w.prefetched, walChunk)
	}
}

// allocate has the next fsync write the blocks that the commits after it will use. Badger's log
// is sparse, and an fsync that allocates a block must also write the file's metadata. Large
// commits are left to do that: they would write every byte twice to save little.
func (w *wal) allocate(commitBytes int) {
	if w.written < max(w.allocated, walChunk) || w.written >= layout.MemtableBytes+walAhead || commitBytes > walChunk/8 {
		return
	}
	from := w.written / walChunk * walChunk
	w.allocated = from + walChunk
	if _, free, err := space.Statfs(w.dir); err == nil && free >= compactionBytes { // the disk reserve is not for this
		dirtyPages(w.file, from, walChunk)
	}
}

func (w *wal) close() {
	if w.file != nil {
		_ = w.file.Close() // nothing is written through it
	}
}
