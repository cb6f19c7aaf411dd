package deadletter

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/persistence/encryption"
)

// Limit bounds a queue. The zero Limit does not.
type Limit struct {
	// MaxBytes is the size of the file at which the queue is full. It is checked before each
	// batch, so the file can exceed it by one.
	MaxBytes int64
	// Discard makes a full queue discard new letters, instead of holding up its component.
	Discard bool
}

// Stats describes a queue at one moment. Discarded, and Returned (letters that came back from a
// redrive), count since the process started.
type Stats struct {
	Letters, Bytes int64
	Limit
	Full      bool
	Discarded int64
	Returned  int64
	Modified  time.Time
}

// Queue is the dead-letter file of one component. It is safe for concurrent use, holds no file
// open, and notices when another program removes or replaces the file.
type Queue struct {
	path   string
	cipher *encryption.Cipher // nil: lines are plain

	rewriting sync.Mutex // held by the one Rewrite

	mu         sync.Mutex
	known      fs.FileInfo // of the file as last counted; nil: there is none
	letters    int64
	torn       bool   // the file ends inside a line
	durable    bool   // the file's name has been synced
	generation uint32 // changes whenever offsets in the file do
	limit      Limit
	headroom   int64 // added to the limit: see Rewrite.MakeRoom
	discarded  int64
	returned   int64
}

// Open returns the queue at path, which is created on first use. cipher may be nil. A process
// must have only one Queue for a path.
func Open(path string, cipher *encryption.Cipher) *Queue {
	return &Queue{path: path, cipher: cipher}
}

// Path is that of the file.
func (q *Queue) Path() string { return q.path }

// SetLimit changes the bound.
func (q *Queue) SetLimit(l Limit) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.limit = l
}

// Stats counts the letters. It reads the file the first time, and after another program changed it.
func (q *Queue) Stats() (Stats, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	err := q.refresh()
	s := Stats{Letters: q.letters, Bytes: q.size(), Limit: q.limit, Full: q.full(), Discarded: q.discarded, Returned: q.returned}
	if q.known != nil {
		s.Modified = q.known.ModTime()
	}
	return s, err
}

func (q *Queue) size() int64 {
	if q.known == nil {
		return 0
	}
	return q.known.Size()
}

func (q *Queue) full() bool { return q.limit.MaxBytes > 0 && q.size()-q.headroom >= q.limit.MaxBytes }

// refresh recounts the file if it is not as this Queue left it. q.mu is held.
func (q *Queue) refresh() error {
	info, err := os.Stat(q.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		q.known, q.letters, q.torn, q.durable, q.generation = nil, 0, false, false, 0
		return nil
	case err != nil:
		return err
	case q.known != nil && os.SameFile(q.known, info) && q.known.Size() == info.Size():
		return nil
	}
	letters, torn, err := countLines(q.path, info.Size())
	if err == nil {
		q.known, q.letters, q.torn, q.durable, q.generation = info, letters, torn, false, rand.Uint32()
	}
	return err
}

// Add appends all of letters or, as far as the file can be truncated, none. It does not refuse
// them when the queue is full: the caller holds itself up. They are durable after Sync.
// It returns how many it discarded, under Limit.Discard. A redriven letter never is.
func (q *Queue) Add(letters []Letter) (discarded int, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err := q.refresh(); err != nil {
		return 0, err
	}
	var text []byte
	returned := 0
	if q.torn {
		text = append(text, '\n')
	}
	for i := range letters {
		if q.limit.Discard && q.full() && letters[i].Redrives == 0 {
			discarded++
			continue
		}
		returned += min(1, letters[i].Redrives)
		text = append(text, q.cipher.SealLine(letters[i].Line())...)
	}
	if discarded < len(letters) {
		if err := q.append(text); err != nil {
			return 0, err
		}
	}
	q.letters += int64(len(letters) - discarded)
	q.discarded += int64(discarded)
	q.returned += int64(returned)
	return discarded, nil
}

func (q *Queue) append(text []byte) (err error) {
	if q.known == nil {
		if err := os.MkdirAll(filepath.Dir(q.path), 0o755); err != nil {
			return err
		}
		q.generation = rand.Uint32()
	}
	f, err := os.OpenFile(q.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if _, err := f.Write(text); err != nil {
		return errors.Join(err, f.Truncate(q.size()))
	}
	q.known, err = f.Stat()
	q.torn = false
	return err
}

// Sync returns nil when everything added is on disk, with the names of the file and of its two
// directories.
func (q *Queue) Sync() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	f, err := os.OpenFile(q.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil || q.durable {
		return err
	}
	dir := q.path
	for range 3 {
		dir = filepath.Dir(dir)
		if err := durable.SyncDir(dir); err != nil {
			return fmt.Errorf("sync the directory of %s: %w", q.path, err)
		}
	}
	q.durable = true
	return nil
}
