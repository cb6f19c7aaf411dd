// Package backup takes consistent snapshots of a running store. Package restore takes them back.
package backup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/internal/space"
)

// ErrSnapshotOpen is returned by Snapshot while another snapshot is open.
var ErrSnapshotOpen = errors.New("another backup of this node is running")

// SnapshotInfo describes a snapshot. BeginRestore needs it back.
type SnapshotInfo struct {
	Format    int       `json:"format"` // of the store
	Encrypted bool      `json:"encrypted,omitempty"`
	ID        string    `json:"id"` // of the store
	Taken     time.Time `json:"taken"`
	Sequence  uint64    `json:"sequence"` // no transaction in the snapshot is newer
	High      int64     `json:"high"`     // no offset in the snapshot is higher
	NextGID   uint32    `json:"nextGid"`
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

	s        *Snapshotter
	logs     map[uint32]*snapshotLog
	shared   *snapshotLog
	segments []*snapshotSegment // not yet copied
	checked  time.Time          // when checkSpace last looked at the volume

	tableBytes int64 // of Badger at the beginning
	keyBytes   int64 // of the live keys and their values
	damage     error // what findLive met; Keys and Segments return it

	mu     sync.Mutex // held while Badger is in use, so that the store can close safely
	txn    badgerdb.ReadTxn
	closed bool
}

// Env is what snapshots know of the store.
type Env struct {
	Dir            *datadir.Dir
	KV             *badgerdb.DB
	Space          *space.Gate
	PauseReclaimer func() (resume func())
	// Freeze calls fn while Badger has every acknowledged write, and no log is created or deleted.
	Freeze func(fn func(logs []*index.Log, high int64, nextGID uint32)) error
}

// Snapshotter takes snapshots of a running store, one at a time.
type Snapshotter struct {
	Env

	mu   sync.Mutex
	open *Snapshot
	shut bool // the store is closing
}

// take makes p the open snapshot.
func (x *Snapshotter) take(p *Snapshot) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	switch {
	case x.shut:
		return health.ErrClosed
	case x.open != nil:
		return ErrSnapshotOpen
	}
	x.open = p
	return nil
}

// Close ends the open snapshot, if there is one, and refuses new ones.
func (x *Snapshotter) Close() {
	x.mu.Lock()
	p := x.open
	x.shut = true
	x.mu.Unlock()
	if p != nil {
		p.Close()
	}
}

// Snapshot implements Store.Snapshot.
func (x *Snapshotter) Snapshot() (*Snapshot, error) {
	p := &Snapshot{s: x, logs: map[uint32]*snapshotLog{}}
	if err := x.take(p); err != nil {
		return nil, err
	}
	err := p.use(p.capture)
	if err == nil {
		if err = p.findLive(); health.IsDamage(err) {
			p.damage, err = err, nil
		}
	}
	if err != nil {
		p.Close()
		return nil, fmt.Errorf("snapshot %s: %w", x.Dir.Path, err)
	}
	return p, nil
}

// use runs fn unless the snapshot is closed, and keeps it open meanwhile.
func (p *Snapshot) use(fn func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return health.ErrClosed
	}
	return fn()
}

func (p *Snapshot) capture() error {
	s := p.s
	// No segment may be unlinked or moved between the read transaction and the hard links.
	defer s.PauseReclaimer()()
	s.Dir.Shared.Deleting.Lock()
	defer s.Dir.Shared.Deleting.Unlock()
	logs, err := p.begin()
	if err != nil {
		return err
	}
	if err := errors.Join(s.Dir.RemoveSnapshotLinks(), os.Mkdir(s.Dir.SnapshotDir(), 0o700)); err != nil {
		return err
	}
	p.shared = newSnapshotLog(nil, sharedlog.GID)
	if err := p.pinToPosition(p.shared, s.Dir.Shared.Segments.Folder()); err != nil {
		return err
	}
	for _, l := range logs {
		several, err := l.Several()
		if err == nil {
			err = p.pin(l)
		}
		if err != nil {
			return fmt.Errorf("log %s: %w", l.Name, err)
		}
		p.Info.Clustered = p.Info.Clustered || several
	}
	p.tableBytes = s.KV.TableBytes()
	return nil
}

// begin opens the read transaction at a moment when Badger has every acknowledged write,
// and returns the logs of that moment. Flushing interval logs is not enough: one could
// acknowledge a record after its flush, and the snapshot hold a commit that depends on that
// record. So they acknowledge only after the commit until the transaction is open.
func (p *Snapshot) begin() (logs []*index.Log, err error) {
	s := p.s
	var offline error
	err = s.Freeze(func(all []*index.Log, high int64, nextGID uint32) {
		p.txn = s.KV.View()
		logs, offline = all, checkOnline(all) // now: one that returns later has more than the transaction sees
		p.Info = SnapshotInfo{
			Format: s.Dir.Format.Number, Encrypted: s.Dir.Cipher != nil, ID: s.Dir.ID,
			Taken: time.Now().UTC(), High: high, NextGID: nextGID, Logs: len(logs),
			Sequence: s.KV.Sequence() + 1, // the committer counts a transaction after it is visible
		}
	})
	return logs, errors.Join(err, offline)
}

// snapshotPageBytes is how much Keys reads at a time. An iterator keeps Badger's tables on
// disk, so none is open while the caller writes.
const snapshotPageBytes = 1 << 20

// Keys calls fn with every live key and its value, in key order and about 1 MiB at a time. It
// returns *ErrDamaged if the store is damaged.
func (p *Snapshot) Keys(fn func([]layout.KV) error) error {
	if p.damage != nil {
		return p.damage
	}
	size, err := p.eachPage(func(page []layout.KV) error {
		if err := p.checkSpace(); err != nil || len(page) == 0 {
			return err
		}
		return fn(page)
	})
	if err != nil {
		return err
	}
	if size != p.keyBytes { // findLive may have missed a key, and released what it needs
		return &health.ErrDamaged{Dir: p.s.Dir.Path, Doubts: []health.Doubt{{What: "two reads of Badger returned different keys"}}}
	}
	return p.use(func() error {
		p.txn.Close() // Badger may drop overwritten values again
		// An iterator skips a damaged block without an error.
		if err := p.s.KV.VerifyTables(); err != nil {
			return &health.ErrDamaged{Dir: p.s.Dir.Path, Doubts: []health.Doubt{{What: err.Error()}}}
		}
		return nil
	})
}

// eachPage calls fn with every page, and returns the bytes of their keys and values.
func (p *Snapshot) eachPage(fn func([]layout.KV) error) (size int64, err error) {
	for from := []byte{0}; from != nil && err == nil; {
		var page []layout.KV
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
func (p *Snapshot) page(from []byte) (page []layout.KV, next []byte, err error) {
	size := 0
	err = p.txn.Scan(nil, from, func(k, v []byte) error {
		if size >= snapshotPageBytes {
			next = bytes.Clone(k)
			return badgerdb.ErrStop
		}
		size += len(k) + len(v) + layout.ChangeBytes
		// A restored store numbers its own transactions, and has its own disks.
		if !bytes.HasPrefix(k, keys.PrefixSequence) && !keys.IsHome(k) && !p.deadKey(k) {
			page = append(page, layout.Clone(layout.KV{Key: k, Value: v}))
		}
		return nil
	})
	return page, next, badgerdb.IgnoreStop(err)
}

// Close releases the snapshot. It may be called more than once.
func (p *Snapshot) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	p.closed = true
	p.txn.Close()
	if err := p.s.Dir.RemoveSnapshotLinks(); err != nil {
		p.s.Dir.Log.Warn("cannot remove the hard links of a backup", "err", err)
	}
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	p.s.open = nil
}
