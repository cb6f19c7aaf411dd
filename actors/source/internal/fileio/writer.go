package fileio

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// writerAttribute holds the hash of a file's text, then that of its writer. It is an
// extended attribute since Flume must read the text, and since one rename must replace both.
const writerAttribute = "user.sluice.writer"

// writerInfix is in the names of the files that replace the attribute where there is none.
// Each lies beside the shared file, and has the hashes of one writer's last versions.
const writerInfix = ".sluice-"

// setAttribute is replaced by tests.
var setAttribute = unix.Setxattr

func (w *OwnWrites) replace(path string, text []byte) error {
	return replaceFile(path, 0o644, func(temp string) []byte {
		err := setAttribute(temp, writerAttribute, []byte(HashOf(text)+HashOf([]byte(w.path))), 0)
		if err != nil && w.Shared {
			// It is in the directory of the file, whose write reports a failure.
			_ = ReplaceFile(path+writerInfix+placeOf(w.path), []byte(sealed(w.hashes)))
		}
		return text
	})
}

// Read returns the text of the file, and whether another source wrote it. That is false once
// Flume or an operator has changed the text.
func (w *OwnWrites) Read(path string) (text []byte, byOtherSource bool, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, false, err
	}
	defer func() { _ = f.Close() }()
	if text, err = io.ReadAll(f); err != nil || !w.Shared {
		return text, false, err
	}
	value := make([]byte, 2*hex.EncodedLen(sha256.Size))
	if _, err := unix.Fgetxattr(int(f.Fd()), writerAttribute, value); err != nil {
		return text, w.listedByOther(path, text), nil
	}
	writer, unchanged := strings.CutPrefix(string(value), HashOf(text))
	return text, unchanged && writer != HashOf([]byte(w.path)), nil
}

// listedByOther reports whether another writer of path has listed text as its own.
func (w *OwnWrites) listedByOther(path string, text []byte) bool {
	dir, hash := filepath.Dir(path), []byte(HashOf(text))
	entries, _ := os.ReadDir(dir) // path has just been read from it
	for _, e := range entries {
		writer, ok := strings.CutPrefix(e.Name(), filepath.Base(path)+writerInfix)
		if !ok || writer == placeOf(w.path) {
			continue
		}
		if hashes, _ := os.ReadFile(filepath.Join(dir, e.Name())); bytes.Contains(hashes, hash) {
			return true
		}
	}
	// A running writer may have replaced both the text and its list meanwhile.
	now, err := os.ReadFile(path)
	return err == nil && !bytes.Equal(now, text)
}

// Inherited reports whether we last wrote another file than path, and text is as some source left
// it there. That is no edit: sources have swapped their names, or one has returned to its old name.
func (w *OwnWrites) Inherited(path string, text []byte) bool {
	value := make([]byte, 2*hex.EncodedLen(sha256.Size))
	_, _ = unix.Getxattr(path, writerAttribute, value) // zeros match no hash
	return strings.HasPrefix(string(value), HashOf(text)) && w.Moved(path)
}
