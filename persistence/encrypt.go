package persistence

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/compactguard"
	"github.com/sluicehq/sluice/persistence/segment"
)

// keyFiles each hold the wrapped data keys. There are two because one flipped bit in a
// single copy would lose the whole store.
var keyFiles = []string{"keys", "keys.copy"}

// OpKeys is the step that replaces one of the files with the store's data keys.
const OpKeys = "keys.write"

// WrappedKeys returns the data keys of the store in dir, which may be open: nothing if it
// is not encrypted, else each intact copy, newest first. The copies differ only during a
// rotation.
func WrappedKeys(dir string) ([]encryption.Wrapped, error) {
	format, err := os.ReadFile(filepath.Join(dir, "format"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	version, _ := parseFormat(format)
	if version.known() && !version.encrypted() {
		return nil, nil
	}
	var copies []encryption.Wrapped
	encrypted := version.encrypted()
	for _, name := range keyFiles {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil && !errors.Is(err, syscall.EIO) {
			return nil, err
		}
		encrypted = true
		if w, err := encryption.ParseWrapped(string(text)); err == nil {
			copies = append(copies, w)
		}
	}
	if encrypted && len(copies) == 0 && Exists(dir) {
		// Not an *ErrDamaged: a repair could only discard everything.
		return nil, errors.New(`the store is encrypted, and both copies of its data keys, "keys" and "keys.copy", are missing or corrupt: put one back, or restore a backup`)
	}
	slices.SortStableFunc(copies, func(a, b encryption.Wrapped) int { return b.Count - a.Count })
	return copies, nil
}

// loadKeys sets dd.cipher if the store is encrypted or is to be created so. It writes
// nothing, so a missing or wrong key leaves the directory as it was.
func (dd *dataDir) loadKeys() error {
	if err := dd.checkRestoreFinished(); err != nil {
		return err
	}
	copies, err := WrappedKeys(dd.path)
	switch {
	case err != nil:
		return err
	case len(copies) > 0:
		if dd.cipher, err = copies[0].Unwrap(dd.opt.Keys); err != nil {
			return fmt.Errorf("the store is %w", err)
		}
	case dd.opt.Keys != nil && Exists(dd.path):
		return encryption.KeyErrorf("encryption is configured, but this store was created without it. To convert it, run "+
			"sluice backup %s - | sluice restore - NEWDIR --encrypt --encryption-key-file FILE, and put NEWDIR in its place; see docs/secure/encryption.md", dd.path)
	case dd.opt.Keys != nil:
		dd.cipher, err = encryption.NewCipher(dd.opt.Keys)
	}
	return err
}

// lockWithKeys takes the lock, which writes a file, only if the key is right.
func (dd *dataDir) lockWithKeys() (err error) {
	// Before anything else: a Badger that does not open is taken for damaged.
	if err := compactguard.CheckBadger(); err != nil {
		return err
	}
	if err := dd.loadKeys(); err != nil {
		return err
	}
	if dd.lock, err = lock(dd.path); err != nil {
		return err
	}
	dd.cipher = nil
	if err := dd.loadKeys(); err != nil { // the last owner may have rotated meanwhile
		return errors.Join(err, dd.lock.Close())
	}
	return nil
}

// saveKeys makes w durable in each file that does not hold it yet.
func (dd *dataDir) saveKeys(w encryption.Wrapped) error {
	for _, name := range keyFiles {
		path := filepath.Join(dd.path, name)
		if text, _ := os.ReadFile(path); string(text) == w.String() {
			continue
		}
		if err := segment.Before(dd.opt.Faults, OpKeys, path); err != nil {
			return err
		}
		if err := dd.writeFile(name, []byte(w.String())); err != nil {
			return err
		}
	}
	return nil
}

// settleKeys stores the data keys of a new store. In an old one it repairs a bad copy and
// follows the active key; a full disk only postpones that, since the node must start to
// free space.
func (dd *dataDir) settleKeys(old bool) error {
	if dd.cipher == nil {
		return nil
	}
	err := dd.saveKeys(dd.cipher.Wrapped())
	if err == nil {
		err = dd.rotate(dd.opt.Keys)
	}
	if old && errors.Is(err, syscall.ENOSPC) {
		dd.opt.Log.Warn("disk is full: the store's encryption keys are not updated", "err", err)
		return nil
	}
	return err
}

func (dd *dataDir) rotate(keys *encryption.Keyring) error {
	from := dd.cipher.Wrapped().KeyID
	rotated, err := dd.cipher.Rotate(keys, dd.saveKeys)
	if rotated {
		dd.opt.Log.Info("encryption key rotated; the store no longer needs the previous key", "key", keys.Active(), "previous", from)
	}
	return err
}

// Cipher returns what encrypts the store, for other files of its directory. It is nil
// if the store is not encrypted.
func (s *Store) Cipher() *encryption.Cipher { return s.dir.cipher }

// RotateKey makes an encrypted store depend on the active key of keys alone, as Open
// does. Do not call it during or after Close.
func (s *Store) RotateKey(keys *encryption.Keyring) error {
	if s.dir.cipher == nil {
		return encryption.KeyErrorf("the store is not encrypted")
	}
	return s.dir.rotate(keys)
}
