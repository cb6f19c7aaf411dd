package encryption

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
)

// Wrapped is the data keys of a Cipher, encrypted with a key of a Keyring. It is not secret.
type Wrapped struct {
	KeyID string // of the wrapping key
	Count int    // of data keys; each rotation adds one

	sealed string
}

const wrappedFormat = "sluice keys %d %s %s"

// String returns one line that ParseWrapped reads. Its checksum tells damage from a wrong key.
func (w Wrapped) String() string {
	return checksum.Line(fmt.Sprintf(wrappedFormat, w.Count, w.KeyID, base64.StdEncoding.EncodeToString([]byte(w.sealed))))
}

// ParseWrapped is the inverse of Wrapped.String.
func ParseWrapped(line string) (Wrapped, error) {
	var w Wrapped
	var encoded string
	_, _ = fmt.Sscanf(line, wrappedFormat, &w.Count, &w.KeyID, &encoded) // the comparison below finds any error
	sealed, _ := base64.StdEncoding.DecodeString(encoded)
	w.sealed = string(sealed)
	if w.String() != line || !validID(w.KeyID) || w.Count < 1 || w.Count > maxKeys || len(sealed) != w.Count*keyBytes+Overhead {
		return Wrapped{}, errors.New("the wrapped data keys are corrupt")
	}
	return w, nil
}

func (w Wrapped) context() []byte { return fmt.Appendf(nil, "keys %d %s", w.Count, w.KeyID) }

func wrappingCipher(secret []byte) *Cipher { return newCipher(&dataKeys{secrets: [][]byte{secret}}) }

// CipherOf returns a Cipher with one data key, which the caller keeps. It cannot be wrapped or rotated.
func CipherOf(dataKey []byte) *Cipher { return wrappingCipher(dataKey) }

func (w Wrapped) open(secret []byte) ([]byte, error) {
	return wrappingCipher(secret).Open(nil, []byte(w.sealed), w.context())
}

// withNewKey wraps secrets and one more random data key with the active key of r.
func withNewKey(r *Keyring, secrets [][]byte) (*dataKeys, error) {
	switch {
	case r.active == "":
		return nil, KeyErrorf("%s has no key", r.origin)
	case len(secrets) == maxKeys:
		return nil, KeyErrorf("the store's key was rotated %d times, which is the limit: back the store up and restore it", maxKeys-1)
	}
	k := &dataKeys{secrets: append(slices.Clip(secrets), randomBytes(keyBytes))}
	k.wrapped = Wrapped{KeyID: r.active, Count: len(k.secrets)}
	k.wrapped.sealed = string(wrappingCipher(r.secret(r.active)).Seal(nil, bytes.Join(k.secrets, nil), k.wrapped.context()))
	return k, nil
}

// NewCipher returns a Cipher with a new data key, wrapped with the active key of r.
func NewCipher(r *Keyring) (*Cipher, error) {
	keys, err := withNewKey(r, nil)
	if err != nil {
		return nil, err
	}
	return newCipher(keys), nil
}

// Unwrap returns the Cipher of w. r may be nil. Its errors match ErrKey, and have no
// subject: they begin with "encrypted with key".
func (w Wrapped) Unwrap(r *Keyring) (*Cipher, error) {
	if r == nil {
		return nil, KeyErrorf("encrypted with key %s, and no key file is given: pass --encryption-key-file", w.KeyID)
	}
	if !r.Has(w.KeyID) {
		return nil, KeyErrorf("encrypted with key %s, which %s does not have (it has %s): use a key file with that key", w.KeyID, r.origin, strings.Join(r.IDs(), ", "))
	}
	secrets, err := w.open(r.secret(w.KeyID))
	if err != nil {
		return nil, KeyErrorf("encrypted with key %s, and the key of that id in %s is a different one: use the original key file", w.KeyID, r.origin)
	}
	return newCipher(&dataKeys{secrets: slices.Collect(slices.Chunk(secrets, keyBytes)), wrapped: w}), nil
}

// Wrapped returns the data keys in the form that is stored.
func (c *Cipher) Wrapped() Wrapped { return c.keys.Load().wrapped }

// Rotate does nothing if the active key of r wraps the data keys already. Otherwise it
// adds a data key and wraps all with the active key. Nothing is sealed with the new data
// key before save has made it durable. r need not have the previous key, so a running
// node survives the loss of its key file if it is given a new one.
func (c *Cipher) Rotate(r *Keyring, save func(Wrapped) error) (rotated bool, err error) {
	c.rotating.Lock()
	defer c.rotating.Unlock()
	old := c.keys.Load()
	if _, err := old.wrapped.Unwrap(r); err == nil && old.wrapped.KeyID == r.active {
		return false, nil
	}
	keys, err := withNewKey(r, old.secrets)
	if err == nil {
		err = save(keys.wrapped)
	}
	if err != nil {
		return false, err
	}
	c.keys.Store(keys)
	return true, nil
}
