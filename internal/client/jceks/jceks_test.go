package jceks

import (
	"bytes"
	"crypto/cipher"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/security/keystores"
)

// These tests write their own key store. e2e reads one that keytool has made.

func utf(s string) []byte { return append(binary.BigEndian.AppendUint16(nil, uint16(len(s))), s...) }

func classDesc(name string, fields ...string) []byte {
	b := slices.Concat([]byte{tcClassDesc}, utf(name), make([]byte, 8), []byte{2, 0, byte(len(fields))})
	for _, field := range fields {
		b = slices.Concat(b, []byte{'L'}, utf(field), []byte{tcString}, utf("type"))
	}
	return append(b, tcEndBlock, tcNull)
}

// serialize writes an object whose fields are byte arrays.
func serialize(fields []string, values ...[]byte) []byte {
	b := slices.Concat(binary.BigEndian.AppendUint32(nil, streamHeader), []byte{tcObject}, classDesc("C", fields...))
	for _, v := range values {
		b = slices.Concat(b, []byte{tcArray}, classDesc("[B"), binary.BigEndian.AppendUint32(nil, uint32(len(v))), v)
	}
	return b
}

var testKey = []byte("0123456789abcdef")

func keyStoreBody(t testing.TB, algorithm string, iterations int) []byte {
	params, err := asn1.Marshal(pbeParams{[]byte("saltSALT"), iterations})
	if err != nil {
		t.Fatal(err)
	}
	block, iv, err := pbeParams{[]byte("saltSALT"), 2}.derive("key password")
	if err != nil {
		t.Fatal(err)
	}
	content := serialize([]string{"algorithm", "key"}, []byte(algorithm), testKey)
	content = append(content, make([]byte, 8-len(content)%8)...)
	cipher.NewCBCEncrypter(block, iv).CryptBlocks(content, content)
	sealed := serialize([]string{"encodedParams", "encryptedContent", "sealAlg"}, params, content, []byte("PBEWithMD5AndTripleDES"))
	return slices.Concat([]byte{0xce, 0xce, 0xce, 0xce, 0, 0, 0, version, 0, 0, 0, 1, 0, 0, 0, tagSecretKey}, utf("key-0"), make([]byte, 8), sealed)
}

func readKey(body []byte, storePassword, alias, keyPassword string) ([]byte, error) {
	store, err := Read(slices.Concat(body, keystores.Digest(body, "store password")), storePassword)
	if err != nil {
		return nil, err
	}
	return store.AESKey(alias, keyPassword)
}

func TestAKeyNeedsBothPasswordsItsAliasAndAES(t *testing.T) {
	body := keyStoreBody(t, "AES", 2)
	if key, err := readKey(body, "store password", "KEY-0", "key password"); !bytes.Equal(key, testKey) {
		t.Errorf("got %q, %v", key, err)
	}
	for _, passwords := range [][2]string{{"wrong", "key password"}, {"store password", "wrong"}} {
		if _, err := readKey(body, passwords[0], "key-0", passwords[1]); !errors.Is(err, ErrPassword) {
			t.Errorf("passwords %q: got %v", passwords, err)
		}
	}
	bad := [][]byte{keyStoreBody(t, "DES", 2), keyStoreBody(t, "AES", maxIterations+1), bytes.Replace(body, []byte("key-0"), []byte("key-1"), 1)}
	for n := range body {
		bad = append(bad, body[:n])
	}
	for i, body := range bad {
		if key, err := readKey(body, "store password", "key-0", "key password"); err == nil {
			t.Errorf("bad key store %d yields the key %q", i, key)
		}
	}
}

func FuzzEntries(f *testing.F) {
	f.Add(keyStoreBody(f, "AES", 2)[8:])
	f.Fuzz(func(t *testing.T, entries []byte) {
		r := binread.New(entries)
		if store, err := parseEntries(&r); (store == nil) == (err == nil) {
			t.Errorf("got %d keys and %v", len(store), err)
		}
	})
}
