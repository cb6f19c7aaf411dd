// Package tails keeps, on the node's disk, what a recovery truncates from files in a remote store.
package tails

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/persistence/encryption"
)

var processStart = time.Now()

const (
	// A node keeps that much of the tails that earlier processes have saved.
	tailsMax     = 1000
	tailBytesMax = 128 << 20

	tailChunkBytes = 256 << 10 // in one encrypted line
)

// Save durably writes size bytes of tail to the file name, and prunes its directory.
func Save(name string, cipher *encryption.Cipher, tail io.Reader, size int64) error {
	dir := filepath.Dir(name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	prune(dir, processStart)
	if err := write(name, cipher, tail, size); err != nil {
		return err
	}
	return errors.Join(durable.SyncDir(dir), durable.SyncDir(filepath.Dir(dir)))
}

func write(name string, cipher *encryption.Cipher, tail io.Reader, size int64) error {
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

// prune removes the oldest of the files from before a time that exceed the limits.
func prune(dir string, before time.Time) {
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
