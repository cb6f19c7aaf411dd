package keystores

import (
	"bytes"
	"crypto/sha1"
	"encoding/asn1"
	"encoding/binary"
	"slices"
	"unicode"
	"unicode/utf16"

	"github.com/pavlo-v-chernykh/keystore-go/v4"

	"github.com/sluicehq/sluice/internal/encoding/binread"
)

// jksEntries are what is used of a JKS keystore.
type jksEntries struct {
	keys    []keyEntry // those that the password opens, in the order of the file
	trusted [][]byte   // also the own certificate of each key, as in Java
}

// readJKS reads a JKS file, and decrypts its keys if keys is set.
func readJKS(text []byte, password string, keys bool) (e jksEntries, err error) {
	store, err := loadJKS(text)
	if err != nil {
		return e, errKeystore
	}
	var keyAliases []string
	for _, alias := range store.Aliases() {
		if trusted, err := store.GetTrustedCertificateEntry(alias); err == nil {
			e.trusted = append(e.trusted, trusted.Certificate.Content)
			continue
		}
		keyAliases = append(keyAliases, alias)
		if chain := chainOf(store, alias); len(chain) > 0 {
			e.trusted = append(e.trusted, chain[0])
		}
	}
	if !keys || len(keyAliases) == 0 {
		return e, nil
	}
	// The library does not keep the order of the file: the first entry has the most behind it.
	slices.SortFunc(keyAliases, func(a, b string) int { return len(afterKeyAlias(text, b)) - len(afterKeyAlias(text, a)) })
	for i, alias := range keyAliases {
		key, err := decryptJKSKey(store, text, alias, password)
		if err == nil {
			e.keys = append(e.keys, keyEntry{key, chainOf(store, alias)})
		} else if i == 0 {
			return e, err
		}
	}
	return e, nil
}

// loadJKS ignores the file's trailing digest, because that needs the store's password: a
// truststore is often configured without one, and for a keystore we are given the key's.
// The library insists on a digest, so it gets the entries with that of the empty password.
func loadJKS(text []byte) (keystore.KeyStore, error) {
	store := keystore.New(keystore.WithCaseExactAliases())

	// A first pass finds where the entries end. The padding stands in for a missing digest.
	padded := bytes.NewReader(slices.Concat(text, make([]byte, sha1.Size)))
	if err := store.Load(padded, nil); err == nil || !isDigestError(err) {
		return store, err
	}
	entries := text[:len(text)-padded.Len()]
	return store, store.Load(bytes.NewReader(slices.Concat(entries, Digest(entries, ""))), nil)
}

// Digest returns what follows the entries of a JKS or JCEKS file with that password.
func Digest(entries []byte, password string) []byte {
	sum := sha1.Sum(slices.Concat(bigEndian(password), []byte("Mighty Aphrodite"), entries))
	return sum[:]
}

// isDigestError goes by the text because the library has no error value for it.
func isDigestError(err error) bool { return err.Error() == "got invalid digest" }

func chainOf(store keystore.KeyStore, keyAlias string) (chain [][]byte) {
	certificates, _ := store.GetPrivateKeyEntryCertificateChain(keyAlias) // fails only for other aliases
	for _, c := range certificates {
		chain = append(chain, c.Content)
	}
	return chain
}

// afterKeyAlias returns the rest of the file after the tag and alias of a key entry.
func afterKeyAlias(text []byte, alias string) []byte {
	head := binary.BigEndian.AppendUint16([]byte{0, 0, 0, 1}, uint16(len(alias)))
	_, rest, _ := bytes.Cut(text, append(head, alias...))
	return rest
}

// decryptJKSKey returns a key in PKCS #8 form. Java hashes the password as UTF-16, and the
// library widens each byte to 16 bits, so it can take only passwords in Latin-1.
func decryptJKSKey(store keystore.KeyStore, text []byte, alias, password string) ([]byte, error) {
	var latin1 []byte
	for _, c := range password {
		if c > unicode.MaxLatin1 {
			r := binread.New(afterKeyAlias(text, alias))
			r.Take(8) // creation time
			return openJKSKey(r.Take(int(r.Uint32())), password)
		}
		latin1 = append(latin1, byte(c))
	}
	entry, err := store.GetPrivateKeyEntry(alias, latin1)
	if err != nil {
		return nil, errKeystore
	}
	return entry.PrivateKey, nil
}

// jksKey is what Sun's keystore calls its way to protect a key.
var jksKey = asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 42, 2, 17, 1, 1}

// openJKSKey undoes Sun's key protection: the key is added to a chain of SHA-1
// sums that begins with the password and a salt, and followed by a sum.
func openJKSKey(protected []byte, password string) ([]byte, error) {
	var info encryptedKey
	if _, err := asn1.Unmarshal(protected, &info); err != nil || !info.Algorithm.Algorithm.Equal(jksKey) || len(info.Data) < 2*sha1.Size {
		return nil, errKeystore
	}
	secret := bigEndian(password)
	salt, data, check := info.Data[:sha1.Size], info.Data[sha1.Size:len(info.Data)-sha1.Size], info.Data[len(info.Data)-sha1.Size:]
	key := make([]byte, len(data))
	sum := salt
	for i := range data {
		if i%sha1.Size == 0 {
			next := sha1.Sum(append(bytes.Clone(secret), sum...))
			sum = next[:]
		}
		key[i] = data[i] ^ sum[i%sha1.Size]
	}
	if want := sha1.Sum(append(bytes.Clone(secret), key...)); !bytes.Equal(want[:], check) {
		return nil, errKeystore
	}
	return key, nil
}

// bigEndian is text in UTF-16.
func bigEndian(text string) []byte {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = binary.BigEndian.AppendUint16(b, unit)
	}
	return b
}
