package backup

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/persistence/encryption"
)

// The backup of an encrypted store has the same records, and every payload after the
// header is sealed with the store's data keys, which the header holds wrapped. Checksums
// cover the stored bytes, so a backup is taken and checked for damage without a key.

// storedHeader is the payload of a kindHeader record.
type storedHeader struct {
	Header
	Keys  string `json:"keys,omitempty"`  // an encryption.Wrapped
	Nonce string `json:"nonce,omitempty"` // makes the header, and so the stream, unique
}

func newStoredHeader(h Header, c *encryption.Cipher) storedHeader {
	if c == nil {
		return storedHeader{Header: h}
	}
	return storedHeader{Header: h, Keys: c.Wrapped().String(), Nonce: rand.Text()}
}

// streamCipher binds each record to the header, to its kind and to its number. The end
// record is sealed too, so a backup cannot be truncated, reordered or mixed with another.
type streamCipher struct {
	cipher *encryption.Cipher
	header [sha256.Size]byte
	number uint64
	buf    []byte
}

func newStreamCipher(c *encryption.Cipher, header []byte) *streamCipher {
	return &streamCipher{cipher: c, header: sha256.Sum256(header)}
}

func (s *streamCipher) nextContext(kind byte) []byte {
	s.number++
	return binary.BigEndian.AppendUint64(append(append([]byte("backup"), s.header[:]...), kind), s.number)
}

// seal and open return memory that is valid until the next call.
func (s *streamCipher) seal(kind byte, payload []byte) []byte {
	s.buf = s.cipher.Seal(s.buf[:0], payload, s.nextContext(kind))
	return s.buf
}

func (s *streamCipher) open(kind byte, sealed []byte) (_ []byte, err error) {
	s.buf, err = s.cipher.Open(s.buf[:0], sealed, s.nextContext(kind))
	return s.buf, err
}

// unlock makes r decrypt the records after the header, which must be the current one.
func (r *reader) unlock(keys *encryption.Keyring) error {
	c, err := r.wrapped.Unwrap(keys)
	if err != nil {
		return fmt.Errorf("the backup is %w", err)
	}
	r.stream = newStreamCipher(c, r.payload)
	return nil
}

// KeyID returns the id of the key that the backup in from needs, or "" if it is not encrypted.
func KeyID(from io.Reader) (string, error) {
	r, _, err := newReader(from)
	if err != nil {
		return "", err
	}
	return r.wrapped.KeyID, nil
}

// Within the encrypted stream the files beside the store are plaintext, so that a restore
// can encrypt them with the new store's keys.

// encryptedByLine reports whether an encrypted store seals each line of the named file.
func encryptedByLine(name string) bool {
	return strings.HasPrefix(name, "dead-letters/") || strings.HasPrefix(name, "deployed/")
}

// plaintextFile writes the file name of dir, up to its present size: it may grow as fast
// as it is read.
func (c *copier) plaintextFile(dir, name string) error {
	var chunked *encryption.Cipher
	if strings.HasPrefix(name, stagingDir+"/") {
		chunked = c.cipher
	}
	f, err := chunked.OpenFile(filepath.Join(dir, filepath.FromSlash(name)), os.O_RDONLY)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read only
	size, err := f.Size()
	if err != nil {
		return err
	}
	content := io.Reader(shrinking{io.NewSectionReader(f, 0, size)})
	if c.cipher != nil && encryptedByLine(name) {
		content = encryption.MapLines(content, func(line []byte) []byte {
			if plain, err := c.cipher.OpenLine(line); err == nil {
				return plain
			}
			return bytes.Clone(line) // torn or damaged: kept as it is, like a torn plain line
		})
	}
	return c.file(name, content)
}

// shrinking reads a file that a sink may truncate to its committed length meanwhile.
type shrinking struct{ r io.Reader }

func (s shrinking) Read(b []byte) (int, error) {
	n, err := s.r.Read(b)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = io.EOF
	}
	return n, err
}
