package encryption

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// A sealed message is: data key number, salt, nonce, ciphertext, tag. It is encrypted with
// AES-256-GCM under a subkey that HKDF derives from the data key and the salt. Salt and
// nonce are random and no counter is stored, so no crash, truncation, restore or copy of
// a directory can make a keystream repeat.
const (
	saltBytes     = 16
	subkeyIDBytes = 4 + saltBytes

	// Overhead is how much longer a sealed message is than its plaintext.
	Overhead = subkeyIDBytes + 12 + 16

	// messagesPerSubkey keeps the chance that two random nonces collide below 2^-48.
	messagesPerSubkey = 1 << 24
	maxCachedSubkeys  = 1024
)

// ErrAuthentication means that a message is not what was sealed with these data keys.
var ErrAuthentication = errors.New("authentication failed: the encrypted data was changed, or belongs to another store")

// Cipher seals and opens data with the data keys of one store: it seals with the newest,
// and opens with any. It is safe for concurrent use.
type Cipher struct {
	keys    atomic.Pointer[dataKeys]
	sealing atomic.Pointer[subkey]

	rotating sync.Mutex

	mu      sync.RWMutex
	opening map[subkeyID]cipher.AEAD
}

// dataKeys is immutable. A data key's number is its index plus one.
type dataKeys struct {
	secrets [][]byte
	wrapped Wrapped
}

type subkeyID [subkeyIDBytes]byte

func (id subkeyID) number() int { return int(binary.BigEndian.Uint32(id[:])) }

type subkey struct {
	id   subkeyID
	aead cipher.AEAD
	uses atomic.Int64
}

func newCipher(keys *dataKeys) *Cipher {
	c := &Cipher{opening: map[subkeyID]cipher.AEAD{}}
	c.keys.Store(keys)
	return c
}

// must is for calls that fail only on a key size, and all of those are constant.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (k *dataKeys) aead(id subkeyID) cipher.AEAD {
	key := must(hkdf.Key(sha256.New, k.secrets[id.number()-1], id[4:], "sluice message", keyBytes))
	return must(cipher.NewGCMWithRandomNonce(must(aes.NewCipher(key))))
}

// Seal appends the sealed plaintext to dst, which must not overlap it. context is
// authenticated but not stored: it says where the message belongs, and Open needs the same.
func (c *Cipher) Seal(dst, plaintext, context []byte) []byte {
	keys, s := c.keys.Load(), c.sealing.Load()
	if s == nil || s.id.number() != len(keys.secrets) || s.uses.Add(1) >= messagesPerSubkey {
		s = new(subkey)
		binary.BigEndian.PutUint32(s.id[:], uint32(len(keys.secrets)))
		copy(s.id[4:], randomBytes(saltBytes))
		s.aead = keys.aead(s.id)
		c.sealing.Store(s)
	}
	return s.aead.Seal(append(dst, s.id[:]...), nil, plaintext, context)
}

// Open appends the plaintext of a sealed message to dst, which must not overlap it. The
// only error is ErrAuthentication.
func (c *Cipher) Open(dst, sealed, context []byte) ([]byte, error) {
	if len(sealed) < Overhead {
		return dst, ErrAuthentication
	}
	id, keys := subkeyID(sealed), c.keys.Load()
	if id.number() < 1 || id.number() > len(keys.secrets) {
		return dst, ErrAuthentication
	}
	c.mu.RLock()
	aead, cached := c.opening[id]
	c.mu.RUnlock()
	if !cached {
		aead = keys.aead(id)
	}
	out, err := aead.Open(dst, nil, sealed[subkeyIDBytes:], context)
	if err != nil {
		return dst, ErrAuthentication
	}
	if !cached {
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.opening) == maxCachedSubkeys {
			clear(c.opening)
		}
		c.opening[id] = aead
	}
	return out, nil
}

// DeriveKeys returns a 32-byte key for another cipher from each data key, newest first.
func (c *Cipher) DeriveKeys(purpose string) (keys [][]byte) {
	for _, secret := range slices.Backward(c.keys.Load().secrets) {
		keys = append(keys, must(hkdf.Key(sha256.New, secret, nil, "sluice derived "+purpose, keyBytes)))
	}
	return keys
}

// Frozen returns a Cipher with the data keys that c has now, which later rotations of c
// do not change.
func (c *Cipher) Frozen() *Cipher { return newCipher(c.keys.Load()) }

// Format prints the id of the wrapping key, so that no verb of fmt shows a key.
func (c *Cipher) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(c.Wrapped().KeyID)) }
