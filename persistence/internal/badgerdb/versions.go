package badgerdb

import (
	"errors"
	"sync"

	"github.com/dgraph-io/badger/v4"
)

// versions numbers the transactions of a Badger in managed mode. Readers see the newest one
// that is durable. Left to Badger, each reader would wait for the commit that is being synced.
type versions struct {
	db *badger.DB

	mu      sync.Mutex
	durable uint64
	readers map[uint64]int // how many read at each version
}

func newVersions(db *badger.DB) *versions {
	v := &versions{db: db, durable: db.MaxVersion(), readers: map[uint64]int{}}
	db.SetDiscardTs(v.durable)
	return v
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

func (t *ReadTxn) Scan(prefix, from []byte, fn func(key, value []byte) error) error {
	it := t.txn.NewIterator(badger.IteratorOptions{Prefix: prefix})
	defer it.Close()
	var item *badger.Item
	value := func(v []byte) error { return fn(item.Key(), v) }
	for it.Seek(from); it.ValidForPrefix(prefix); it.Next() {
		item = it.Item()
		if err := item.Value(value); err != nil {
			return err
		}
	}
	return nil
}

func (t *ReadTxn) LastKeyTo(prefix, to []byte) (key, value []byte, err error) {
	it := t.txn.NewIterator(badger.IteratorOptions{Reverse: true})
	defer it.Close()
	it.Seek(to)
	if !it.ValidForPrefix(prefix) {
		return nil, nil, nil
	}
	key = it.Item().KeyCopy(nil)
	value, err = it.Item().ValueCopy(nil)
	return key, value, err
}

// Get returns nil for a key that is not there.
func (t *ReadTxn) Get(key []byte) ([]byte, error) {
	item, err := t.txn.Get(key)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return item.ValueCopy(nil)
}

// IsOpen reports whether t still keeps old versions.
func (t *ReadTxn) IsOpen() bool { return t.versions != nil }
