// Package jceks reads the secret keys of a Java key store of type JCEKS, as
// keytool -genseckey writes it. MD5, SHA-1 and 3DES are what that format prescribes.
package jceks

import (
	"bytes"
	"crypto/cipher"
	"crypto/des"
	"crypto/md5"
	"crypto/sha1"
	"crypto/subtle"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/security/keystores"
)

const (
	magic   = 0xcececece
	version = 2

	tagPrivateKey  = 1
	tagCertificate = 2
	tagSecretKey   = 3

	maxIterations = 5_000_000 // Java's limit
)

var (
	// ErrPassword means that a password is wrong, or that what it protects is damaged.
	ErrPassword = errors.New("wrong password, or the key store is damaged")

	errFormat = errors.New("not a JCEKS key store; make one with keytool -genseckey -storetype jceks")
)

// Store holds the secret keys of a key store, still encrypted, by alias.
type Store map[string]sealedKey

type sealedKey struct{ algorithm, params, content []byte }

// Read verifies the content of a key store with its password, and parses it.
func Read(data []byte, password string) (Store, error) {
	if len(data) < 12+sha1.Size || binary.BigEndian.Uint32(data) != magic || binary.BigEndian.Uint32(data[4:]) != version {
		return nil, errFormat
	}
	body, digest := data[:len(data)-sha1.Size], data[len(data)-sha1.Size:]
	if subtle.ConstantTimeCompare(keystores.Digest(body, password), digest) != 1 {
		return nil, ErrPassword
	}
	r := binread.New(body[8:])
	return parseEntries(&r)
}

func parseEntries(r *binread.Reader) (Store, error) {
	store := Store{}
	skipCertificate := func() {
		readUTF(r)
		r.Take(int(r.Uint32()))
	}
	for n := r.Uint32(); n > 0 && !r.Failed(); n-- {
		tag, alias := r.Uint32(), readUTF(r)
		r.Take(8) // creation time
		switch tag {
		case tagPrivateKey:
			r.Take(int(r.Uint32()))
			for chain := r.Uint32(); chain > 0 && !r.Failed(); chain-- {
				skipCertificate()
			}
		case tagCertificate:
			skipCertificate()
		case tagSecretKey:
			fields, ok := readObject(r)
			if !ok {
				return nil, errFormat
			}
			store[string(alias)] = sealedKey{fields["sealAlg"], fields["encodedParams"], fields["encryptedContent"]}
		default:
			return nil, errFormat
		}
	}
	if r.Failed() {
		return nil, errFormat
	}
	return store, nil
}

// AESKey returns the key with the alias, whose case does not matter.
func (s Store) AESKey(alias, password string) ([]byte, error) {
	sealed, ok := s[strings.ToLower(alias)]
	if !ok {
		return nil, errors.New("the key store has no secret key with this alias")
	}
	plain, err := sealed.decrypt(password)
	if err != nil {
		return nil, err
	}
	r := binread.New(plain)
	fields, ok := readObject(&r)
	switch {
	case !ok:
		return nil, ErrPassword
	case !bytes.EqualFold(fields["algorithm"], []byte("AES")):
		return nil, fmt.Errorf("the key's algorithm is %.40q, not AES", fields["algorithm"])
	case fields["key"] != nil: // a SecretKeySpec
		return fields["key"], nil
	}
	return fields["encoded"], nil // a KeyRep
}

type pbeParams struct {
	Salt       []byte
	Iterations int
}

// decrypt leaves the padding, which follows the serialized key.
func (k sealedKey) decrypt(password string) ([]byte, error) {
	if string(k.algorithm) != "PBEWithMD5AndTripleDES" {
		return nil, fmt.Errorf("the key is protected with %.40q; only PBEWithMD5AndTripleDES is supported", k.algorithm)
	}
	var p pbeParams
	if _, err := asn1.Unmarshal(k.params, &p); err != nil || len(p.Salt) != 8 || p.Iterations < 1 || p.Iterations > maxIterations || len(k.content)%des.BlockSize != 0 {
		return nil, errFormat
	}
	block, iv, err := p.derive(password)
	if err != nil {
		return nil, err
	}
	plain := make([]byte, len(k.content))
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(plain, k.content)
	return plain, nil
}

// derive hashes each half of the salt with the password; together they are key and IV.
func (p pbeParams) derive(password string) (block cipher.Block, iv []byte, err error) {
	salt := bytes.Clone(p.Salt)
	if bytes.Equal(salt[:4], salt[4:]) {
		slices.Reverse(salt[:4])
	}
	var derived, text []byte
	for half := range slices.Chunk(salt, 4) {
		for range p.Iterations {
			text = append(append(text[:0], half...), password...)
			sum := md5.Sum(text)
			half = sum[:]
		}
		derived = append(derived, half...)
	}
	block, err = des.NewTripleDESCipher(derived[:24])
	return block, derived[24:], err
}
