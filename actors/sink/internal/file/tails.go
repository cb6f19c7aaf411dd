package file

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/persistence/encryption"
)

// The mark of a file in HDFS lags, so a disk snapshot from just before a crash looks like the disk
// after it. What a recovery truncates may then have been committed, and may not come again. So it is
// saved first, on the node's disk, where no reader of the store takes it for data.

// ProcessID tells this process's files, whose records cannot be from a snapshot.
var ProcessID = token()

// tailsDir is DIR/tails for the StagingDir DIR/staging/AGENT/SINK, whose files count as undelivered.
func (l Location) tailsDir() string { return filepath.Join(l.StagingDir, "..", "..", "..", "tails") }

// SaveTail durably copies the bytes from rec.Length to size, unless they are known to be uncommitted.
// open reads from rec.Length on.
func (l Location) SaveTail(rec Record, size int64, open func() (io.ReadCloser, error)) error {
	if size <= rec.Length || l.Portable || rec.Process == ProcessID || l.StagingDir == "" {
		return nil
	}
	sum := sha256.Sum256(fmt.Appendln(nil, rec.location(), rec.Length, size))
	name := filepath.Join(l.tailsDir(), hex.EncodeToString(sum[:8]))
	tail, err := open()
	if err == nil {
		defer func() { _ = tail.Close() }()
		err = saveTailFile(name, l.StagingCipher, tail, size-rec.Length)
	}
	if err != nil {
		return fmt.Errorf("save its end before truncating it: %w", err)
	}
	l.Log.Info("saved the end of a file before truncating it; its events are delivered again, unless this node started from a disk snapshot",
		"file", rec.location(), "offset", rec.Length, "copy", name)
	return nil
}

var processStart = time.Now()

const (
	// A node keeps that much of the tails that earlier processes have saved.
	tailsMax     = 1000
	tailBytesMax = 128 << 20

	tailChunkBytes = 256 << 10 // in one encrypted line
)

// saveTailFile durably writes size bytes of tail to the file name, and prunes its directory.
func saveTailFile(name string, cipher *encryption.Cipher, tail io.Reader, size int64) error {
	dir := filepath.Dir(name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	pruneTails(dir, processStart)
	if err := writeTailFile(name, cipher, tail, size); err != nil {
		return err
	}
	return errors.Join(durable.SyncDir(dir), durable.SyncDir(filepath.Dir(dir)))
}

func writeTailFile(name string, cipher *encryption.Cipher, tail io.Reader, size int64) error {
	f, err := os.OpenFile(name+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	chunk := make([]byte, min(size, tailChunkBytes))
	for ; size > 0 && err == nil; size -= int64(len(chunk)) {
		chunk = chunk[:min(size, tailChunkBytes)]
		if _, err = io.ReadFull(tail, chunk); err == nil {
			_, err = f.Write(cipher.SealLine(chunk))
		}
	}
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return os.Rename(f.Name(), name)
}

// pruneTails removes the oldest of the files from before a time that exceed the limits.
func pruneTails(dir string, before time.Time) {
	var tails []fs.FileInfo
	entries, _ := os.ReadDir(dir) // the next recovery tries again
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && info.ModTime().Before(before) {
			tails = append(tails, info)
		}
	}
	slices.SortFunc(tails, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	var newerBytes int64
	for newer, info := range tails {
		if newer >= tailsMax || newerBytes >= tailBytesMax {
			_ = os.Remove(filepath.Join(dir, info.Name()))
		}
		newerBytes += info.Size()
	}
}
