package fileio

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/durable"
)

// OwnWrites tells what we wrote into a file that others write too from what
// they wrote. It keeps the hashes of all versions that may be in the file, usually
// the last two, and writes them before the file: whichever version a crash or an
// error leaves behind is known as ours.
type OwnWrites struct {
	path   string   // of the hashes
	hashes []string // as written there
	last   string   // that of the file, where it is sure; ""
	Known  bool     // the hashes could be read; else nobody can tell
	// damaged: there are hashes, but not readable ones. Then nothing is taken
	// for somebody else's: what we know ourselves is never behind.
	damaged bool
	// Restored: sluice restore has replaced the hashes. The file is ahead of the store.
	Restored bool
	// Shared: sources of other agents may write the file too, so Read tells who has.
	Shared bool
	places places
}

func OpenOwnWrites(dir, name string) *OwnWrites {
	w := &OwnWrites{path: filepath.Join(dir, name)}
	if abs, err := filepath.Abs(w.path); err == nil { // it names the writer, and two may have one relative path
		w.path = abs
	}
	text, err := os.ReadFile(w.path)
	if err != nil {
		return w
	}
	if lines := strings.Fields(string(text)); len(lines) > 1 && sealed(lines[:len(lines)-1]) == string(text) {
		w.hashes, w.places = splitPlaces(lines[:len(lines)-1])
		w.Known = true
	}
	w.damaged, w.Restored = !w.Known, string(text) == "restored\n"
	return w
}

// sealed is the text of the file of hashes: a line each, and a hash of them all.
func sealed(hashes []string) string {
	text := strings.Join(hashes, "\n") + "\n"
	return text + HashOf([]byte(text)) + "\n"
}

// Has says whether text is one of our last versions.
func (w *OwnWrites) Has(text []byte) bool {
	return w.HasHash(HashOf(text))
}

// HasHash is Has for the hash of a text.
func (w *OwnWrites) HasHash(hash string) bool { return w.damaged || slices.Contains(w.hashes, hash) }

// Newest is the hash of the version that we last wrote or tried to write, or "".
func (w *OwnWrites) Newest() string {
	if len(w.hashes) == 0 {
		return ""
	}
	return w.hashes[len(w.hashes)-1]
}

// versionsMax is how many versions may be in doubt. The oldest and the newest count.
const versionsMax = 100

// Write replaces the file at path by text.
func (w *OwnWrites) Write(path string, text []byte) error {
	hash, places := HashOf(text), w.places.movedTo(path, w.hashes)
	if hash != w.Newest() || places.now != w.places.now {
		next := slices.Clone(w.hashes)
		if w.last != "" {
			next = []string{w.last}
		}
		if next = append(next, hash); len(next) > versionsMax {
			next = slices.Delete(next, 1, 2)
		}
		if err := ReplaceFile(w.path, []byte(sealed(append(places.lines(), next...)))); err != nil {
			return err
		}
		w.hashes, w.places = next, places
	}
	w.last = ""
	if err := w.replace(path, text); err != nil {
		return err
	}
	w.last = hash
	return nil
}

// HashOf names a version of a file.
func HashOf(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// ReplaceFile makes text the content of path at once: readers and a crash meet
// the old or the new content, never a part.
func ReplaceFile(path string, text []byte) error { return ReplaceFileMode(path, text, 0o644) }

// ReplaceFileMode is ReplaceFile with other permissions.
func ReplaceFileMode(path string, text []byte, mode os.FileMode) error {
	return replaceFile(path, mode, func(string) []byte { return text })
}

func replaceFile(path string, mode os.FileMode, content func(temp string) []byte) error {
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = durable.File{Path: path, Mode: mode, SyncDir: SyncDir}.ReplaceFunc(content)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// SyncDir makes what stands in dir durable. Tests look on.
var SyncDir = durable.SyncDir
