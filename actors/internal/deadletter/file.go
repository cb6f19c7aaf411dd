// Package deadletter writes the files that hold the events which a sink cannot deliver or an
// interceptor rejects.
package deadletter

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
)

// File has a line of JSON per event. It is synced before the event counts as done.
type File struct {
	path   string
	cipher *encryption.Cipher // nil: lines are plain
	mu     sync.Mutex
	file   *os.File // nil: to be opened
	size   int64
	torn   bool  // the file ends inside of a line
	broken error // a failed sync: what is on disk is unknown
}

// New returns the file at path, which is created on first use. cipher may be nil.
func New(path string, cipher *encryption.Cipher) *File { return &File{path: path, cipher: cipher} }

// Origin names the sink, or the source and its interceptor, that gave up an event.
type Origin struct {
	Sink        string `json:"sink,omitempty"`
	Source      string `json:"source,omitempty"`
	Interceptor string `json:"interceptor,omitempty"`
}

type letter struct {
	Time time.Time `json:"time"`
	Origin
	Code    string            `json:"code"`
	Reason  string            `json:"reason"`
	Headers map[string]string `json:"headers"`
	Body    []byte            `json:"body"` // base64
}

// Line encodes record i of batch for Add.
func Line(from Origin, batch *record.Slab, i int, code, reason string) []byte {
	line := letter{time.Now(), from, code, reason, map[string]string{}, batch.Body(i)}
	for k, v := range batch.Headers(i) {
		line.Headers[k] = string(v)
	}
	text, err := json.Marshal(line)
	if err != nil {
		panic(err) // strings and bytes only
	}
	return append(text, '\n')
}

// Add writes the lines of a batch, or none of them: after an error the file is
// as before, as far as that can be, and is opened again for the next.
func (d *File) Add(lines [][]byte) error {
	if len(lines) == 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	err := d.open()
	if err == nil {
		var text []byte
		for _, line := range lines {
			text = append(text, d.cipher.SealLine(line)...)
		}
		err = d.write(text)
	}
	if err != nil {
		return fmt.Errorf("write dead letters: %w", err)
	}
	return nil
}

func (d *File) write(text []byte) error {
	if d.torn {
		text = append([]byte{'\n'}, text...)
	}
	if _, err := d.file.Write(text); err != nil {
		return errors.Join(err, d.file.Truncate(d.size), d.shut())
	}
	d.size, d.torn = d.size+int64(len(text)), false
	return nil
}

// open opens the file, if it is not.
func (d *File) open() (err error) {
	if d.broken != nil || d.file != nil {
		return d.broken
	}
	if d.file, err = create(d.path); err != nil {
		return err
	}
	info, err := d.file.Stat()
	if err != nil {
		return errors.Join(err, d.shut())
	}
	d.size, d.torn = info.Size(), false
	if d.size > 0 {
		var last [1]byte
		if _, err := d.file.ReadAt(last[:], d.size-1); err != nil {
			return errors.Join(err, d.shut())
		}
		d.torn = last[0] != '\n' // the process ended while it wrote
	}
	return nil
}

func (d *File) shut() error {
	err := d.file.Close()
	d.file = nil
	return err
}

// create opens the file. Its name, and those of its two folders, are
// on disk before anything counts as done for lying there.
func create(path string) (*os.File, error) {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	for range 3 {
		if err := syncFolder(dir); err != nil {
			return nil, errors.Join(err, file.Close())
		}
		dir = filepath.Dir(dir)
	}
	return file, nil
}

func syncFolder(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// Sync returns nil when everything added is on disk.
func (d *File) Sync() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	err := d.open() // after a failed write it is another handle of the same file
	if err == nil {
		if err = d.file.Sync(); err != nil {
			d.broken = err
		}
	}
	if err != nil {
		return fmt.Errorf("write dead letters: %w", err)
	}
	return nil
}

// Close closes the file without syncing it.
func (d *File) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.file != nil {
		_ = d.shut() // it is synced where that matters
	}
}
