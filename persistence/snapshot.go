package persistence

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
)

// ErrSnapshotOpen is returned by Snapshot while another snapshot is open.
var ErrSnapshotOpen = errors.New("another backup of this node is running")

// SnapshotInfo describes a snapshot. BeginRestore needs it back.
type SnapshotInfo struct {
	Format   int       `json:"format"` // of the store
	ID       string    `json:"id"`     // of the store
	Taken    time.Time `json:"taken"`
	Sequence uint64    `json:"sequence"` // no transaction in the snapshot is newer
	High     int64     `json:"high"`     // no offset in the snapshot is higher
	NextGID  uint32    `json:"nextGid"`
	// Clustered reports whether any log has replicas on other nodes.
	Clustered bool  `json:"clustered"`
	Logs      int   `json:"logs"`
	Bytes     int64 `json:"bytes"` // an estimate of what is live
}

// Snapshot is a consistent, read-only view of a running store: one Badger read
// transaction, and hard links to the segments that it refers to. Call Keys, then
// Segments, then Close, from one goroutine.
type Snapshot struct {
	Info SnapshotInfo

	s        *snapshotter
	logs     map[uint32]*snapshotLog
	shared   *snapshotLog
	segments []*snapshotSegment // not yet copied
	checked  time.Time          // when checkSpace last looked at the volume

	tableBytes int64 // of Badger at the beginning
	keyBytes   int64 // of the live keys and their values
	damage     error // what findLive met; Keys and Segments return it
	keepDead   bool  // see KeepDeadFrames

	mu     sync.Mutex // held while Badger is in use, so that the store can close safely
	txn    readTxn
	closed bool
}

// snapshotter takes snapshots of a running store.
type snapshotter struct {
	log       *slog.Logger
	dir       *dataDir
	kv        *kvStore
	space     *space
	catalogue *catalogue
	queue     *writeQueue
	committer *committer
	tender    *tender

	snapshotSlot
}

// snapshotSlot holds the one snapshot that a store may have open.
type snapshotSlot struct {
	mu   sync.Mutex
	open *Snapshot
	shut bool // the store is closing
}

// take claims the slot for p.
func (x *snapshotSlot) take(p *Snapshot) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	switch {
	case x.shut:
		return ErrClosed
	case x.open != nil:
		return ErrSnapshotOpen
	}
	x.open = p
	return nil
}

// close ends the open snapshot, if there is one, and refuses new ones.
func (x *snapshotSlot) close() {
	x.mu.Lock()
	p := x.open
	x.shut = true
	x.mu.Unlock()
	if p != nil {
		p.Close()
	}
}

// Snapshot implements Store.Snapshot.
func (x *snapshotter) Snapshot() (*Snapshot, error) {
	p := &Snapshot{s: x, logs: map[uint32]*snapshotLog{}}
	if err := x.take(p); err != nil {
		return nil, err
	}
	err := p.use(p.capture)
	if err == nil {
		if err = p.findLive(); isDamage(err) {
			p.damage, err = err, nil
		}
	}
	if err != nil {
		p.Close()
		return nil, fmt.Errorf("snapshot %s: %w", x.dir.path, err)
	}
	return p, nil
}

// use runs fn unless the snapshot is closed, and keeps it open meanwhile.
func (p *Snapshot) use(fn func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return ErrClosed
	}
	return fn()
}

func (p *Snapshot) capture() error {
	s := p.s
	// No segment may be unlinked between the read transaction and the hard links.
	s.tender.one.Lock()
	defer s.tender.one.Unlock()
	s.dir.shared.Deleting.Lock()
	defer s.dir.shared.Deleting.Unlock()
	logs, err := p.begin()
	if err != nil {
		return err
	}
	if err := errors.Join(s.dir.removeSnapshotLinks(), os.Mkdir(s.dir.snapshotDir(), 0o700)); err != nil {
		return err
	}
	p.shared = newSnapshotLog(nil, sharedlog.GID)
	if err := p.pinToPosition(p.shared, s.dir.shared.Segments.Folder()); err != nil {
		return err
	}
	for _, l := range logs {
		several, err := l.several()
		if err == nil {
			err = p.pin(l)
		}
		if err != nil {
			return fmt.Errorf("log %s: %w", l.name, err)
		}
		p.Info.Clustered = p.Info.Clustered || several
	}
	p.tableBytes = s.tender.purger.tableBytes()
	return nil
}

// begin opens the read transaction at a moment when Badger has every acknowledged write,
// and returns the logs of that moment. Flushing lazy logs is not enough: one could
// acknowledge a record after its flush, and the snapshot hold a commit that depends on that
// record. So they acknowledge only after the commit until the transaction is open.
func (p *Snapshot) begin() (logs []*Log, err error) {
	s := p.s
	s.catalogue.openMu.Lock()
	defer s.catalogue.openMu.Unlock()
	err = s.queue.whileFlushed(func() {
		p.txn = s.kv.versions.read()
		logs = s.catalogue.sortedLogs()
		p.Info = SnapshotInfo{
			Format: int(s.dir.format(storeFormat(s.dir.plain.Load()))), ID: s.dir.id, Taken: time.Now().UTC(), High: s.queue.high.Load(), NextGID: s.catalogue.unusedGID(), Logs: len(logs),
			Sequence: s.committer.sequence.Load() + 1, // the committer counts a transaction after it is visible
		}
	})
	return logs, err
}

// get reads one key of the snapshot; nil means that it is not there.
func (p *Snapshot) get(key []byte) ([]byte, error) { return getFrom(p.txn.Txn, key) }

// getFrom returns nil for a key that is not there.
func getFrom(txn *badger.Txn, key []byte) ([]byte, error) {
	item, err := txn.Get(key)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return item.ValueCopy(nil)
}

// snapshotPageBytes is how much Keys reads at a time. An iterator keeps Badger's tables on
// disk, so none is open while the caller writes.
const snapshotPageBytes = 1 << 20

// Keys calls fn with every live key and its value, in key order and about 1 MiB at a time. It
// returns *ErrDamaged if the store is damaged.
func (p *Snapshot) Keys(fn func([]KV) error) error {
	if p.damage != nil {
		return p.damage
	}
	size, err := p.eachPage(func(page []KV) error {
		if err := p.checkSpace(); err != nil || len(page) == 0 {
			return err
		}
		return fn(page)
	})
	if err != nil {
		return err
	}
	if size != p.keyBytes { // findLive may have missed a key, and released what it needs
		return &ErrDamaged{Dir: p.s.dir.path, Doubts: []Doubt{{What: "two reads of Badger returned different keys"}}}
	}
	return p.use(func() error {
		p.txn.close() // Badger may drop old versions again
		// An iterator skips a damaged block without an error.
		if err := verifyTables(p.s.kv.db); err != nil {
			return &ErrDamaged{Dir: p.s.dir.path, Doubts: []Doubt{{What: err.Error()}}}
		}
		return nil
	})
}

// eachPage calls fn with every page, and returns the bytes of their keys and values.
func (p *Snapshot) eachPage(fn func([]KV) error) (size int64, err error) {
	for from := []byte{0}; from != nil && err == nil; {
		var page []KV
		err = p.use(func() (err error) {
			page, from, err = p.page(from)
			return err
		})
		for _, kv := range page {
			size += int64(len(kv.Key) + len(kv.Value))
		}
		if err == nil {
			err = fn(page)
		}
	}
	return size, err
}

// page reads the live keys that begin at from. next is nil after the last page.
func (p *Snapshot) page(from []byte) (page []KV, next []byte, err error) {
	it := p.txn.NewIterator(badger.IteratorOptions{})
	defer it.Close()
	size := 0
	for it.Seek(from); it.Valid(); it.Next() {
		kv := KV{Key: it.Item().KeyCopy(nil)}
		if size >= snapshotPageBytes {
			return page, kv.Key, nil
		}
		if kv.Value, err = it.Item().ValueCopy(nil); err != nil {
			return nil, nil, err
		}
		size += len(kv.Key) + len(kv.Value) + changeBytes
		if bytes.HasPrefix(kv.Key, prefixSequence) {
			continue // a restored store numbers its own transactions
		}
		if !p.deadKey(kv.Key) {
			page = append(page, kv)
		}
	}
	return page, nil, nil
}

// Close releases the snapshot. It may be called more than once.
func (p *Snapshot) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	p.closed = true
	p.txn.close()
	if err := p.s.dir.removeSnapshotLinks(); err != nil {
		p.s.log.Warn("cannot remove the hard links of a backup", "err", err)
	}
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	p.s.open = nil
}

func (dd *dataDir) snapshotDir() string { return filepath.Join(dd.path, "backup-links") }

func (dd *dataDir) removeSnapshotLinks() error { return os.RemoveAll(dd.snapshotDir()) }
