// Package spool keeps rows on the node's disk until they become Parquet files. Nothing in it
// needs to survive a crash, since the records are then read again.
package spool

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicehq/sluice/persistence/encryption"
)

// Dir is a sink's scratch directory.
type Dir struct {
	Path   string
	Cipher *encryption.Cipher // nil: no encryption
	// Admit, unless nil, fails while the volume is nearly full.
	Admit func(bytes int) error
}

// Reserve fails if the volume has no room for bytes.
func (d Dir) Reserve(bytes int) error {
	if d.Admit == nil {
		return nil
	}
	return d.Admit(bytes)
}

// File is an append-only file without a name, so it goes with Close or with the process.
type File struct {
	*encryption.File
	dir Dir
}

// Create returns an empty File.
func (d Dir) Create() (*File, error) {
	if err := os.MkdirAll(d.Path, 0o700); err != nil {
		return nil, err
	}
	path := filepath.Join(d.Path, rand.Text())
	f, err := d.Cipher.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL|os.O_APPEND)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(path); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &File{f, d}, nil
}

func (f *File) Write(p []byte) (int, error) {
	if err := f.dir.Reserve(len(p)); err != nil {
		return 0, err
	}
	return f.File.Write(p)
}

const (
	// BufferBytes stay in memory, so a slow topic never touches the disk.
	BufferBytes = 1 << 20
	// windowBytes are read at once while reads follow each other.
	windowBytes = 256 << 10
)

// Extent is a part of a Log.
type Extent struct{ Offset, Length int64 }

// Log is an append-only sequence of bytes. An extent lies wholly in the file or in the buffer.
// One goroutine at a time uses it.
type Log struct {
	dir     Dir
	file    *File // nil until the buffer first overflows
	flushed int64
	buffer  []byte
	err     error // the first of a write; nothing can be read after it

	window   []byte
	windowAt int64
}

// NewLog returns an empty Log.
func (d Dir) NewLog() *Log { return &Log{dir: d} }

// Size is the number of bytes appended.
func (l *Log) Size() int64 { return l.flushed + int64(len(l.buffer)) }

// Err is why the Log has lost bytes, or nil.
func (l *Log) Err() error { return l.err }

// Append copies p. A failure shows in Err and Read.
func (l *Log) Append(p []byte) Extent {
	at := Extent{l.Size(), int64(len(p))}
	l.buffer = append(l.buffer, p...)
	if len(l.buffer) >= BufferBytes {
		if err := l.flush(); err != nil {
			l.err = fmt.Errorf("spool rows in %s: %w", l.dir.Path, err)
		}
		l.flushed, l.buffer = l.Size(), l.buffer[:0]
	}
	return at
}

func (l *Log) flush() (err error) {
	if l.err != nil {
		return nil
	}
	if l.file == nil {
		l.file, err = l.dir.Create()
	}
	if err == nil {
		_, err = l.file.Write(l.buffer)
	}
	return err
}

// Read returns an extent, which is valid until the next call of any method.
func (l *Log) Read(e Extent) ([]byte, error) {
	if l.err != nil {
		return nil, l.err
	}
	if e.Offset >= l.flushed {
		return l.buffer[e.Offset-l.flushed:][:e.Length], nil
	}
	if end := l.windowAt + int64(len(l.window)); e.Offset < l.windowAt || e.Offset+e.Length > end {
		size := e.Length
		if e.Offset >= l.windowAt && e.Offset < end+windowBytes {
			size = min(max(size, windowBytes), l.flushed-e.Offset)
		}
		l.window, l.windowAt = slices.Grow(l.window[:0], int(size))[:size], e.Offset
		if n, err := l.file.ReadAt(l.window, e.Offset); n < len(l.window) {
			l.err = fmt.Errorf("read spooled rows in %s: %w", l.dir.Path, err)
			return nil, l.err
		}
	}
	return l.window[e.Offset-l.windowAt:][:e.Length], nil
}

// Close frees the disk space.
func (l *Log) Close() {
	if l.file != nil {
		_ = l.file.Close() // its content is not needed
	}
	l.file, l.buffer, l.window, l.err = nil, nil, nil, os.ErrClosed
}
