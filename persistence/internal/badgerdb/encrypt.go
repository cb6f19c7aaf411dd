package badgerdb

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Badger encrypts its tables and logs with keys of its own, which it keeps in the file
// KEYREGISTRY under a master key. That master key is derived from one of the store's data keys.

const badgerIndexCacheBytes = 32 << 20

// withEncryption returns o for the master key, once the registry has a key for files:
// without one Badger would silently write plaintext.
func withEncryption(o badger.Options, key []byte) (badger.Options, error) {
	if key == nil {
		return o, nil
	}
	files, err := os.ReadDir(o.Dir)
	if err != nil {
		return o, err
	}
	if !slices.ContainsFunc(files, func(f os.DirEntry) bool { return !strings.HasSuffix(f.Name(), badger.KeyRegistryFileName) }) {
		// A new Badger. A registry in it is of an interrupted start, and perhaps torn.
		if err := os.RemoveAll(filepath.Join(o.Dir, badger.KeyRegistryFileName)); err != nil {
			return o, err
		}
		if err := addBadgerKey(o.Dir, key); err != nil {
			return o, err
		}
	}
	registry, err := readRegistry(o.Dir, key)
	if err == nil {
		_, err = registry.DataKey(1)
	}
	if err != nil {
		return o, fmt.Errorf("its %s is missing or corrupt: %w", badger.KeyRegistryFileName, err)
	}
	return o.WithEncryptionKey(key).
		// Badger would append to its registry in place, and a torn append loses all keys.
		WithEncryptionKeyRotationDuration(math.MaxInt64).
		// It insists on a block cache. This one admits nothing: VerifyTables must read the disk.
		WithBlockCacheSize(1).
		WithIndexCacheSize(badgerIndexCacheBytes), nil
}

// readRegistry survives zeros in the file, which Badger takes for an empty key and panics at.
func readRegistry(dir string, key []byte) (_ *badger.KeyRegistry, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("invalid key: %v", r)
		}
	}()
	return badger.OpenKeyRegistry(badger.KeyRegistryOptions{Dir: dir, ReadOnly: true, EncryptionKey: key})
}

// addBadgerKey appends a key for files to the registry in dir, durably.
func addBadgerKey(dir string, key []byte) error {
	registry, err := badger.OpenKeyRegistry(badger.KeyRegistryOptions{Dir: dir, EncryptionKey: key, EncryptionKeyRotationDuration: math.MinInt64})
	if err != nil {
		return err
	}
	_, err = registry.LatestDataKey() // the last one has always expired; the file is opened with O_DSYNC
	return errors.Join(err, registry.Close())
}

// badgerKey returns the master key of the Badger in dir, and whether it comes from the
// newest data key. It is nil in a store without encryption. If no key fits, the registry
// is damaged, and opening Badger reports that.
func badgerKey(dd *datadir.Dir, dir string) (key []byte, newest bool) {
	if dd.Cipher == nil {
		return nil, true
	}
	keys := dd.Cipher.DeriveKeys("badger")
	for i, key := range keys {
		_, err := readRegistry(dir, key)
		if !errors.Is(err, badger.ErrEncryptionKeyMismatch) {
			return key, i == 0
		}
	}
	return keys[0], true
}

// RotateKey moves a closed Badger to the newest data key, and gives it a new key for
// the files it writes from now on. One rename does both.
func RotateKey(dd *datadir.Dir) error {
	old, newest := badgerKey(dd, dd.BadgerDir())
	if newest {
		return nil
	}
	registry, err := readRegistry(dd.BadgerDir(), old)
	if err != nil {
		return err
	}
	next := badger.KeyRegistryOptions{Dir: filepath.Join(dd.Path, "badger.rotating"), EncryptionKey: dd.Cipher.DeriveKeys("badger")[0]}
	if err := os.MkdirAll(next.Dir, 0o700); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(next.Dir) }() // a leftover is overwritten next time
	if err := badger.WriteKeyRegistry(registry, next); err != nil {
		return err
	}
	if err := addBadgerKey(next.Dir, next.EncryptionKey); err != nil {
		return err
	}
	path := filepath.Join(dd.BadgerDir(), badger.KeyRegistryFileName)
	if err := segment.Before(dd.Faults, datadir.OpKeys, path); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(next.Dir, badger.KeyRegistryFileName), path); err != nil {
		return err
	}
	return segment.SyncDir(dd.Faults, dd.BadgerDir())
}
