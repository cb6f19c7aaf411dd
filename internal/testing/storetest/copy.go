// Package storetest helps tests that simulate a crash by copying a data directory.
package storetest

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Copy copies a data directory whose store may be open. Zeros at the end of a file
// become a hole. The store may commit in the background meanwhile, but the copy is
// not atomic: keep the test's own writers still.
func Copy(from, to string) error {
	// As after a crash, the durability checkpoint must not be ahead of Badger, so it is read first.
	checkpoint, err := os.ReadFile(filepath.Join(from, "witness"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err == nil {
			rel, _ := filepath.Rel(from, path)
			switch target := filepath.Join(to, rel); {
			case d.IsDir():
				err = os.MkdirAll(target, 0o700)
			case rel == "witness":
				err = writeSparse(target, checkpoint)
			default:
				err = copyFile(path, target)
			}
		}
		if path != from && errors.Is(err, fs.ErrNotExist) {
			return nil // the store has deleted it since it was listed
		}
		return err
	})
}

func copyFile(from, to string) error {
	b, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return writeSparse(to, b)
}

func writeSparse(path string, b []byte) error {
	if err := os.WriteFile(path, TrimZeros(b), 0o600); err != nil {
		return err
	}
	return os.Truncate(path, int64(len(b)))
}

// TrimZeros is bytes.TrimRight for the megabytes of zeros that end a preallocated file.
func TrimZeros(b []byte) []byte {
	zeros := make([]byte, 4<<10)
	for len(b) > len(zeros) && bytes.Equal(b[len(b)-len(zeros):], zeros) {
		b = b[:len(b)-len(zeros)]
	}
	return bytes.TrimRight(b, "\x00")
}
