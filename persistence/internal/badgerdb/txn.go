package badgerdb

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/segment"
)

// OpCommit is the step of a transaction, for fault injection.
const OpCommit = "commit"

// Txn is a write transaction whose memory is reused after each Begin. Keys and values must
// not change until Commit, which returns the first error of Set and Delete.
type Txn struct {
	db      *DB
	txn     *badger.Txn
	entries []*badger.Entry
	used    int
	numbers []byte // the keys of sequence numbers
	bytes   int    // at most what it adds to the write-ahead log
	err     error
}

// Begin starts a transaction in db. If it succeeds, Discard must follow.
func (t *Txn) Begin(db *DB) error {
	if err := segment.Before(db.dir.Faults, OpCommit, db.dir.Path); err != nil {
		return err
	}
	*t = Txn{db: db, txn: db.versions.write(), entries: t.entries, numbers: t.numbers[:0]}
	return nil
}

func (t *Txn) Set(key, value []byte) {
	if t.err != nil {
		return
	}
	if t.used == len(t.entries) {
		t.entries = append(t.entries, new(badger.Entry))
	}
	e := t.entries[t.used]
	t.used++
	*e = badger.Entry{Key: key, Value: value}
	t.err = t.txn.SetEntry(e)
	t.bytes += len(key) + len(value) + walKeyBytes
}

func (t *Txn) Delete(key []byte) {
	if t.err == nil {
		t.err = t.txn.Delete(key)
		t.bytes += len(key) + walKeyBytes
	}
}

// Fail has Commit return err, unless that is nil.
func (t *Txn) Fail(err error) { t.err = cmp.Or(t.err, err) }

// Commit numbers the transaction and brings it to disk.
func (t *Txn) Commit() error {
	seq := t.db.sequence.Load() + 1
	t.Set(t.sequenceKey(seq), nil)
	for low, to := t.db.seqs.expire(t.db.dir.BadgerDir(), seq); low < to; low++ {
		t.Delete(t.sequenceKey(low))
	}
	if t.err != nil {
		return t.err
	}
	if err := t.db.commit(t.txn, t.bytes+walKeyBytes); err != nil {
		return err
	}
	t.db.sequence.Store(seq)
	return nil
}

func (t *Txn) Discard() { t.txn.Discard() }

func (t *Txn) sequenceKey(seq uint64) []byte {
	from := len(t.numbers)
	t.numbers = keys.AppendSequence(t.numbers, seq)
	return slices.Clip(t.numbers[from:])
}

// Bulk is the Badger of a store that is being restored. Its writes are synced, and have no
// sequence numbers.
type Bulk struct{ db *badger.DB }

// OpenBulk creates the Badger of dd.
func OpenBulk(dd *datadir.Dir) (*Bulk, error) {
	key, _ := badgerKey(dd, dd.BadgerDir())
	db, err := openBadger(dd.BadgerDir(), key, badgerLog{log: dd.Log})
	if err != nil {
		return nil, err
	}
	return &Bulk{db}, nil
}

// Set stores any number of keys.
func (b *Bulk) Set(page ...layout.KV) error {
	batch := b.db.NewWriteBatch()
	defer batch.Cancel()
	for _, kv := range page {
		if err := batch.Set(kv.Key, kv.Value); err != nil {
			return err
		}
	}
	return batch.Flush()
}

// Update replaces each value under prefix with what change returns for it, unless that is nil.
func (b *Bulk) Update(prefix []byte, change func(k, v []byte) ([]byte, error)) error {
	batch := b.db.NewWriteBatch()
	defer batch.Cancel()
	err := b.db.View(func(txn *badger.Txn) error {
		return (&ReadTxn{txn: txn}).Scan(prefix, prefix, func(k, v []byte) error {
			changed, err := change(k, v)
			if err != nil || changed == nil {
				return err
			}
			return batch.Set(bytes.Clone(k), changed)
		})
	})
	return errors.Join(err, batch.Flush())
}

func (b *Bulk) Close() error { return b.db.Close() }
