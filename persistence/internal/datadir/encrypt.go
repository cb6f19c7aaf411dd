package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/compactguard"
	"github.com/sluicehq/sluice/persistence/segment"
)

// keyFiles each hold the wrapped data keys. There are two because one flipped bit in a
// single copy would lose the whole store.
var keyFiles = []string{"keys", "keys.copy"}

// OpKeys is the step that replaces one of the files with the store's data keys.
const OpKeys = "keys.write"

// WrappedKeys implements persistence.WrappedKeys.
func WrappedKeys(dir string) ([]encryption.Wrapped, error) {
	format, err := readFormat(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errCorruptFormat) {
		return nil, err
	}
	if format.Encryption == plainWord {
		return nil, nil
	}
	var copies []encryption.Wrapped
	encrypted := format.Encryption == encryptedWord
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
	if encrypted && len(copies) == 0 && storedir.Exists(dir) {
		// Not an *ErrDamaged: a repair could only discard everything.
		return nil, errors.New(`the store is encrypted, and both copies of its data keys, "keys" and "keys.copy", are missing or corrupt: put one back, or restore a backup`)
	}
	slices.SortStableFunc(copies, func(a, b encryption.Wrapped) int { return b.Count - a.Count })
	return copies, nil
}

// LoadKeys sets dd.Cipher if the store is encrypted or is to be created so. It writes
// nothing, so a missing or wrong key leaves the directory as it was.
func (dd *Dir) LoadKeys() error {
	if err := dd.checkRestoreFinished(); err != nil {
		return err
	}
	copies, err := WrappedKeys(dd.Path)
	switch {
	case err != nil:
		return err
	case len(copies) > 0:
		if dd.Cipher, err = copies[0].Unwrap(dd.Keys); err != nil {
			return fmt.Errorf("the store is %w", err)
		}
	case dd.Keys != nil && storedir.Exists(dd.Path):
		return encryption.KeyErrorf("encryption is configured, but this store was created without it. To convert it, run "+
			"sluice backup %s - | sluice restore - NEWDIR --encrypt --encryption-key-file FILE, and put NEWDIR in its place; see docs/secure/encryption.md", dd.Path)
	case dd.Keys != nil:
		dd.Cipher, err = encryption.NewCipher(dd.Keys)
	}
	return err
}

// LockWithKeys takes the lock, which writes a file, only if the key is right.
func (dd *Dir) LockWithKeys() (err error) {
	// Before anything else: a Badger that does not open is taken for damaged.
	if err := compactguard.CheckBadger(); err != nil {
		return err
	}
	if err := dd.LoadKeys(); err != nil {
		return err
	}
	if dd.Lock, err = Lock(dd.Path); err != nil {
		return err
	}
	dd.Cipher = nil
	if err := dd.LoadKeys(); err != nil { // the last owner may have rotated meanwhile
		return errors.Join(err, dd.Unlock())
	}
	return nil
}

// saveKeys makes w durable in each file that does not hold it yet.
func (dd *Dir) saveKeys(w encryption.Wrapped) error {
	for _, name := range keyFiles {
		path := filepath.Join(dd.Path, name)
		if text, _ := os.ReadFile(path); string(text) == w.String() {
			continue
		}
		if err := segment.Before(dd.Faults, OpKeys, path); err != nil {
			return err
		}
		if err := dd.writeFile(name, []byte(w.String())); err != nil {
			return err
		}
	}
	return nil
}

// SettleKeys stores the data keys of a new store. In an old one it repairs a bad copy and
// follows the active key; a full disk only postpones that, since the node must start to
// free space.
func (dd *Dir) SettleKeys(old bool) error {
	if dd.Cipher == nil {
		return nil
	}
	err := dd.saveKeys(dd.Cipher.Wrapped())
	if err == nil {
		err = dd.Rotate(dd.Keys)
	}
	if old && errors.Is(err, syscall.ENOSPC) {
		dd.Log.Warn("disk is full: the store's encryption keys are not updated", "err", err)
		return nil
	}
	return err
}

func (dd *Dir) Rotate(keys *encryption.Keyring) error {
	from := dd.Cipher.Wrapped().KeyID
	rotated, err := dd.Cipher.Rotate(keys, dd.saveKeys)
	if rotated {
		dd.Log.Info("encryption key rotated; the store no longer needs the previous key", "key", keys.Active(), "previous", from)
	}
	return err
}
