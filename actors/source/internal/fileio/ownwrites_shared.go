package fileio

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"path/filepath"
	"slices"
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

// places remembers what OwnWrites has left at paths that it no longer writes. A rename of a
// source often changes the path, and a rollback then returns to a file that is out of date.
type places struct {
	now  string   // a hash of the path last written; "" if unknown
	left []string // PLACE:HASH, the oldest first
}

const (
	nowPrefix  = "at:"
	leftPrefix = "left:"
	leftMax    = 100
)

func placeOf(path string) string { return HashOf([]byte(path))[:16] }

// splitPlaces separates the lines of a file of hashes.
func splitPlaces(lines []string) (hashes []string, p places) {
	for _, line := range lines {
		if now, ok := strings.CutPrefix(line, nowPrefix); ok {
			p.now = now
		} else if left, ok := strings.CutPrefix(line, leftPrefix); ok {
			p.left = append(p.left, left)
		} else {
			hashes = append(hashes, line)
		}
	}
	return hashes, p
}

func (p places) lines() []string {
	lines := []string{nowPrefix + p.now}
	for _, left := range p.left {
		lines = append(lines, leftPrefix+left)
	}
	return lines
}

// movedTo returns p once path is written. hashes are the versions that may be at the last path.
func (p places) movedTo(path string, hashes []string) places {
	next := places{now: placeOf(path), left: p.left}
	if p.now == next.now || p.now == "" {
		return next
	}
	// What was left at path stays listed: a crash may come before it is replaced.
	next.left = slices.Clone(p.left)
	for _, hash := range hashes {
		next.left = append(next.left, p.now+":"+hash)
	}
	next.left = next.left[max(0, len(next.left)-leftMax):]
	return next
}

// LeftBehind says whether text is what we wrote to path before we turned to another file.
func (w *OwnWrites) LeftBehind(path string, text []byte) bool {
	return !w.Has(text) && slices.Contains(w.places.left, placeOf(path)+":"+HashOf(text))
}

// Moved reports whether we are known to have last written another file than path.
func (w *OwnWrites) Moved(path string) bool {
	return w.places.now != "" && w.places.now != placeOf(path)
}
