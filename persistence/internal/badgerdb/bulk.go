package badgerdb

import (
	"bytes"
	"errors"

	"github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/layout"
)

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
