package badgerdb

import (
	"sync"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
)

// versions numbers the transactions of a Badger in managed mode. Readers see the newest one
// that is durable. Left to Badger, each reader would wait for the commit that is being synced.
type versions struct {
	db *badger.DB

	mu      sync.Mutex
	durable uint64
	readers map[uint64]int // how many read at each version
	closed  bool
	running sync.WaitGroup // reads that are inside Badger
}

func newVersions(db *badger.DB) *versions {
	v := &versions{db: db, durable: db.MaxVersion(), readers: map[uint64]int{}}
	db.SetDiscardTs(v.durable)
	return v
}

// enter counts a read in running, unless Badger is closing: its iterators would panic.
// A Bulk has no versions, and no reader beside its owner.
func (v *versions) enter() error {
	if v == nil {
		return nil
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.closed {
		return health.ErrClosed
	}
	v.running.Add(1)
	return nil
}

func (v *versions) leave() {
	if v != nil {
		v.running.Done()
	}
}

// readGrace bounds the wait for running reads, of which one may hang on a data disk.
const readGrace = 2 * time.Second

// close refuses further reads, and waits for those that run.
func (v *versions) close() {
	v.mu.Lock()
	v.closed = true
	v.mu.Unlock()
	done := make(chan struct{})
	task.Go(health.StopNode, func() {
		v.running.Wait()
		close(done)
	})
	task.WaitAtMost(done, readGrace)
}

// ReadTxn sees one version until it is closed.
type ReadTxn struct {
	txn      *badger.Txn
	versions *versions // nil once closed
}

func (v *versions) read() ReadTxn {
	v.mu.Lock()
	at := v.durable
	v.readers[at]++
	v.mu.Unlock()
	return ReadTxn{v.db.NewTransactionAt(at, false), v}
}

// Close lets compactions drop what only t could see. It may be called more than once.
func (t *ReadTxn) Close() {
	v := t.versions
	if v == nil {
		return
	}
	t.versions = nil
	t.txn.Discard()
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.readers[t.txn.ReadTs()]--; v.readers[t.txn.ReadTs()] == 0 {
		delete(v.readers, t.txn.ReadTs())
	}
}

// write begins a transaction. There is one at a time.
func (v *versions) write() *badger.Txn {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.db.NewTransactionAt(v.durable, true)
}

// commit gives txn to Badger, and shows it to readers once sync has succeeded.
func (v *versions) commit(txn *badger.Txn, sync func() error) error {
	version := txn.ReadTs() + 1
	if err := txn.CommitAt(version, nil); err != nil {
		return err
	}
	if err := sync(); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.durable = version
	oldest := version
	for at := range v.readers {
		oldest = min(oldest, at)
	}
	v.db.SetDiscardTs(oldest)
	return nil
}

// IsOpen reports whether t still keeps overwritten values.
func (t *ReadTxn) IsOpen() bool { return t.versions != nil }

// pinFor is ample for the flush of a memtable.
const pinFor = 250 * time.Millisecond

// memtablePin is a reader of the memtable that is being flushed. Whoever lets go of a memtable
// last deletes its log, which takes milliseconds. Badger's flusher would do that under the lock
// that every commit and read needs.
type memtablePin struct {
	release chan struct{}
	readers sync.WaitGroup
}

// hold pins the current memtables for pinFor, in place of those pinned before.
func (p *memtablePin) hold(v *versions) {
	p.drop()
	view, release := v.read(), make(chan struct{})
	it := view.txn.NewIterator(badger.IteratorOptions{Prefix: []byte{0xff}}) // no table has such keys, so none is pinned
	p.release = release
	p.readers.Go(task.Guard(health.StopNode, func() {
		defer view.Close()
		defer it.Close()
		select {
		case <-release:
		case <-time.After(pinFor):
		}
	}))
}

func (p *memtablePin) drop() {
	if p.release != nil {
		close(p.release)
		p.release = nil
	}
}

// close returns when nothing is pinned.
func (p *memtablePin) close() {
	p.drop()
	p.readers.Wait()
}
