// Package encryption has the keys and the cipher of encryption at rest.
//
// There are two levels of keys. The operator's keys are in a [Keyring], read from a key
// file. They only wrap the data keys of a [Cipher], which are random, belong to one data
// directory and are stored in it. So a rotation rewrites one small file, and the old key
// is not needed after it. FORMAT.md in the folder above describes every byte.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package encryption

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ErrKey matches every error about a key that is missing, wrong or not expected. It never
// means that data is damaged.
var ErrKey = errors.New("encryption key")

type keyError struct{ error }

func (e keyError) Unwrap() []error { return []error{e.error, ErrKey} }

// KeyErrorf formats an error that matches ErrKey.
func KeyErrorf(format string, args ...any) error { return keyError{fmt.Errorf(format, args...)} }

const (
	keyBytes   = 32
	maxIDBytes = 128
	maxKeys    = 4096 // of a keyring, and data keys of a Cipher
)

// Keyring is a set of named keys, of which one is active. It must not be changed while
// a store uses it.
type Keyring struct {
	origin string
	active string
	keys   []namedKey
}

type namedKey struct {
	id     string
	secret []byte
}

// NewKeyring returns an empty keyring. origin names it in errors: usually a file.
func NewKeyring(origin string) *Keyring { return &Keyring{origin: origin} }

// Add adds a key of 16, 24 or 32 bytes. The first key is the active one.
func (r *Keyring) Add(id string, secret []byte) error {
	switch {
	case !validID(id):
		return fmt.Errorf("a key id must be 1 to %d printable ASCII characters without spaces", maxIDBytes)
	case len(secret) != 16 && len(secret) != 24 && len(secret) != keyBytes:
		return fmt.Errorf("the key has %d bytes; want 16, 24 or 32", len(secret))
	case r.Has(id):
		return errors.New("two keys have the same id")
	case len(r.keys) == maxKeys:
		return fmt.Errorf("more than %d keys; retire some", maxKeys)
	}
	if r.keys = append(r.keys, namedKey{id, bytes.Clone(secret)}); r.active == "" {
		r.active = id
	}
	return nil
}

func validID(id string) bool {
	return id != "" && len(id) <= maxIDBytes && !strings.ContainsFunc(id, func(c rune) bool { return c <= ' ' || c > '~' })
}

// Generate adds a random key and makes it active. Its id is the date and a random
// suffix, so that keys of different key files have different ids.
func (r *Keyring) Generate() error {
	id := fmt.Sprintf("%s-%x", time.Now().UTC().Format("20060102"), randomBytes(4))
	if err := r.Add(id, randomBytes(keyBytes)); err != nil {
		return err
	}
	r.active = id
	return nil
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return b
}

// Remove removes a key that is not the active one.
func (r *Keyring) Remove(id string) error {
	switch {
	case !r.Has(id):
		return KeyErrorf("%s has no key %.128q; it has %s", r.origin, id, strings.Join(r.IDs(), ", "))
	case id == r.active:
		return KeyErrorf("key %s is the active key of %s: run sluice encryption rotate first", id, r.origin)
	}
	r.keys = slices.DeleteFunc(r.keys, func(k namedKey) bool { return k.id == id })
	return nil
}

// Has reports whether there is a key with the id.
func (r *Keyring) Has(id string) bool { return r.secret(id) != nil }

func (r *Keyring) secret(id string) []byte {
	for _, k := range r.keys {
		if k.id == id {
			return k.secret
		}
	}
	return nil
}

// Active returns the id of the active key.
func (r *Keyring) Active() string { return r.active }

// IDs returns the ids of all keys, in the order in which they were added.
func (r *Keyring) IDs() []string {
	ids := make([]string, len(r.keys))
	for i, k := range r.keys {
		ids[i] = k.id
	}
	return ids
}

// Format prints the origin, so that no verb of fmt shows a key.
func (r *Keyring) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(r.origin)) }
