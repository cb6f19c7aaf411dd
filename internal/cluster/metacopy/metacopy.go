// Package metacopy keeps a second copy of the cluster metadata in a node's data directory, outside
// Badger and the segments. It is read only after damage: by a repaired node, and for the names of topics.
package metacopy

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/record"
)

// Name is that of the file. persistence/FORMAT.md describes it.
const Name = "metadata"

const epochBytes = 8

// Cipher is the store's. It is nil for a store that is not encrypted.
type Cipher interface {
	Seal(dst, plaintext, context []byte) []byte
	Open(dst, sealed, context []byte) ([]byte, error)
}

// Copy is a snapshot of the metadata. The zero value is none.
type Copy struct {
	// Epoch is the offset of the metadata log below which it has all changes.
	Epoch   record.Offset
	Batches []record.Batch
}

// Write replaces the copy in dir. If that fails it removes the old one, which a repair would take for current.
func Write(dir string, cipher Cipher, c Copy) error {
	content := slices.Concat(append([]record.Batch{binary.BigEndian.AppendUint64(nil, uint64(c.Epoch))}, c.Batches...)...)
	if cipher != nil {
		content = cipher.Seal(nil, content, []byte(Name))
	}
	path := filepath.Join(dir, Name)
	err := durable.File{Path: path, Temp: path + ".tmp"}.Replace(checksum.Append(content, 0))
	if err != nil {
		_ = os.Remove(path) // there may be none
	}
	return err
}

// Read returns the zero Copy if dir has none.
func Read(dir string, cipher Cipher) (Copy, error) {
	path := filepath.Join(dir, Name)
	file, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Copy{}, nil
	}
	if err != nil {
		return Copy{}, err
	}
	c, err := decode(file, cipher)
	if err != nil {
		return Copy{}, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

func decode(file []byte, cipher Cipher) (c Copy, err error) {
	content := file[:max(len(file)-crc32.Size, 0)]
	if len(content) < epochBytes || checksum.Of(content) != binary.BigEndian.Uint32(file[len(content):]) {
		return c, errors.New("checksum mismatch")
	}
	if cipher != nil {
		if content, err = cipher.Open(nil, content, []byte(Name)); err != nil {
			return c, err
		}
	}
	c.Epoch = record.Offset(binary.BigEndian.Uint64(content))
	for rest := content[epochBytes:]; len(rest) > 0; {
		var b record.Batch
		if b, rest, err = record.Split(rest); err != nil {
			return c, err
		}
		c.Batches = append(c.Batches, b)
	}
	return c, nil
}
