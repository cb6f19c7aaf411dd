package badgerdb

import (
	"errors"
	"fmt"

	"github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// ErrStop ends a scan early.
var ErrStop = errors.New("stop")

// ErrNotFound is what Find returns for a missing key.
var ErrNotFound = badger.ErrKeyNotFound

// View opens a read transaction, which the caller closes.
func (s *DB) View() ReadTxn { return s.versions.read() }

func IgnoreStop(err error) error {
	if errors.Is(err, ErrStop) {
		return nil
	}
	return err
}

func (s *DB) Get(key []byte) (value []byte, ok bool, err error) {
	if err := s.versions.enter(); err != nil {
		return nil, false, err
	}
	defer s.versions.leave()
	view := s.versions.read()
	defer view.Close()
	item, err := view.txn.Get(key)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return nil, false, nil
	}
	if err == nil {
		value, err = item.ValueCopy(nil)
	}
	if err != nil {
		return nil, false, fmt.Errorf("get %x: %w", key, err)
	}
	return value, true, nil
}

// Offset returns the offset that is stored under key, or 0.
func (s *DB) Offset(key []byte) (record.Offset, error) {
	v, ok, err := s.Get(key)
	if !ok {
		return 0, err
	}
	return keys.OffsetOf(v), nil
}

// Position reads up to where the frames of log gid are accounted for.
func (s *DB) Position(gid uint32) (segment.Position, error) {
	v, ok, err := s.Get(keys.Log(gid, keys.Position))
	if err != nil || !ok {
		return segment.Position{}, err
	}
	return layout.DecodePosition(v)
}

// Scan begins at from, which has the prefix.
func (s *DB) Scan(prefix, from []byte, fn func(key, value []byte) error) error {
	view := s.versions.read()
	defer view.Close()
	return view.Scan(prefix, from, fn)
}

// Find gives fn the value of key k.
func (s *DB) Find(k []byte, fn func(k, v []byte) error) error {
	if err := s.versions.enter(); err != nil {
		return err
	}
	defer s.versions.leave()
	view := s.versions.read()
	defer view.Close()
	item, err := view.txn.Get(k)
	if err != nil {
		return err
	}
	return item.Value(func(v []byte) error { return fn(k, v) })
}

// LastKey finds the greatest key with the prefix; nil if there is none.
func (s *DB) LastKey(prefix []byte) (key, value []byte, err error) {
	to := append(append([]byte(nil), prefix...), 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff)
	return s.LastKeyTo(prefix, to)
}

// LastKeyTo finds the greatest key with the prefix that is not above to.
func (s *DB) LastKeyTo(prefix, to []byte) (key, value []byte, err error) {
	view := s.versions.read()
	defer view.Close()
	return view.LastKeyTo(prefix, to)
}

func (t *ReadTxn) Scan(prefix, from []byte, fn func(key, value []byte) error) error {
	if err := t.versions.enter(); err != nil {
		return err
	}
	defer t.versions.leave()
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
	if err := t.versions.enter(); err != nil {
		return nil, nil, err
	}
	defer t.versions.leave()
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
	if err := t.versions.enter(); err != nil {
		return nil, err
	}
	defer t.versions.leave()
	item, err := t.txn.Get(key)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return item.ValueCopy(nil)
}
