package fileio

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// writerAttribute holds the hash of a file's text, then that of its writer. It is an
// extended attribute since Flume must read the text, and since one rename must replace both.
const writerAttribute = "user.sluice.writer"

func (w *OwnWrites) replace(path string, text []byte) error {
	return replaceFile(path, 0o644, func(temp string) []byte {
		// Without extended attributes, others take the text for an edit.
		_ = unix.Setxattr(temp, writerAttribute, []byte(hashOf(text)+hashOf([]byte(w.path))), 0)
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
	_, _ = unix.Fgetxattr(int(f.Fd()), writerAttribute, value) // zeros match no hash
	writer, unchanged := strings.CutPrefix(string(value), hashOf(text))
	return text, unchanged && writer != hashOf([]byte(w.path)), nil
}

// Inherited reports whether we last wrote another file than path, and text is as some source left
// it there. That is no edit: sources have swapped their names, or one has returned to its old name.
func (w *OwnWrites) Inherited(path string, text []byte) bool {
	value := make([]byte, 2*hex.EncodedLen(sha256.Size))
	_, _ = unix.Getxattr(path, writerAttribute, value) // zeros match no hash
	return w.places.now != "" && w.places.now != placeOf(path) && strings.HasPrefix(string(value), hashOf(text))
}
