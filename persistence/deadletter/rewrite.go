package deadletter

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/internal/durable"
)

// TempSuffix ends the name of a queue's next file while a Rewrite writes it.
const TempSuffix = ".tmp"

// ErrBusy says that a queue has a Rewrite already.
var ErrBusy = errors.New("another redrive, purge or edit of this queue is running")

// Rewrite removes and replaces letters of a Snapshot, while the component goes on appending.
// Nothing changes on disk before Commit. It belongs to one goroutine.
type Rewrite struct {
	*Snapshot
	queue    *Queue
	removed  []bool // by Entry.Index
	replaced map[int]Letter
	changed  bool

	// The snapshot's letters are the first head bytes of the queue's file of this generation.
	head, headLetters int64
	generation        uint32
}

// Rewrite begins to change the queue. The result must be closed.
func (q *Queue) Rewrite() (*Rewrite, error) {
	if !q.rewriting.TryLock() {
		return nil, ErrBusy
	}
	s, err := q.Snapshot()
	if err != nil {
		q.rewriting.Unlock()
		return nil, err
	}
	return &Rewrite{
		Snapshot: s, queue: q, removed: make([]bool, s.Letters), replaced: map[int]Letter{},
		head: s.size, headLetters: s.Letters, generation: s.Generation,
	}, nil
}

// Close discards what is not committed.
func (r *Rewrite) Close() {
	r.Snapshot.Close()
	r.queue.mu.Lock()
	r.queue.headroom = 0
	r.queue.mu.Unlock()
	r.queue.rewriting.Unlock()
}

// MakeRoom stops counting the snapshot against the limit until Close. A redrive needs that: it
// waits for a component that a full queue would hold up.
func (r *Rewrite) MakeRoom() {
	r.queue.mu.Lock()
	defer r.queue.mu.Unlock()
	r.queue.headroom = r.size
}

// Remove removes the letter with that Entry.Index in a scan from offset 0.
func (r *Rewrite) Remove(index int) {
	if index < len(r.removed) { // else another program has edited the file in place
		r.removed[index], r.changed = true, true
	}
}

// Replace puts l in the place of that letter.
func (r *Rewrite) Replace(index int, l Letter) { r.replaced[index], r.changed = l, true }

// Commit makes the changes so far durable, all or none. It copies the letters that stay, and may
// be called again after further changes. It waits for a Pin until ctx ends, and then returns ErrPinned.
func (r *Rewrite) Commit(ctx context.Context) error {
	if !r.changed {
		return nil
	}
	temp := r.queue.path + TempSuffix
	f, err := os.OpenFile(temp, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err == nil {
		err = errors.Join(r.commit(ctx, f), f.Close())
	}
	if err != nil {
		_ = os.Remove(temp) // gone already if the rename succeeded
		return fmt.Errorf("rewrite %s: %w", r.queue.path, err)
	}
	r.changed = false
	return nil
}

func (r *Rewrite) commit(ctx context.Context, next *os.File) error {
	head, letters, err := r.writeHead(next)
	if err == nil {
		err = next.Sync() // so that the sync under the lock has little to do
	}
	if err != nil {
		return err
	}
	q := r.queue
	dir := filepath.Dir(q.path)
	unlock, err := lockUnpinned(ctx, filepath.Dir(dir))
	if err != nil {
		return err
	}
	defer unlock()
	q.mu.Lock()
	defer q.mu.Unlock()
	if err := q.refresh(); err != nil {
		return err
	}
	if q.generation != r.generation {
		return errors.New("another program changed the file meanwhile")
	}
	if err := r.writeTail(next); err != nil {
		return err
	}
	info, err := next.Stat()
	if err == nil {
		err = os.Rename(next.Name(), q.path)
	}
	if err != nil {
		return err
	}
	q.torn = q.torn && info.Size() > head
	q.known, q.letters, q.generation, q.durable = info, q.letters-r.headLetters+letters, rand.Uint32(), false
	r.head, r.headLetters, r.generation = head, letters, q.generation
	return durable.SyncDir(dir)
}

// writeHead writes what stays of the snapshot.
func (r *Rewrite) writeHead(to io.Writer) (size, letters int64, err error) {
	w := bufio.NewWriterSize(to, 256<<10)
	err = r.Scan(0, func(e Entry) bool {
		if e.Index < len(r.removed) && r.removed[e.Index] {
			return true
		}
		line := e.stored
		if l, ok := r.replaced[e.Index]; ok {
			line = r.cipher.SealLine(l.Line())
		} else if !bytes.HasSuffix(line, []byte("\n")) {
			line = append(bytes.Clone(line), '\n')
		}
		size, letters = size+int64(len(line)), letters+1
		_, err := w.Write(line)
		return err == nil // Flush reports it
	})
	return size, letters, errors.Join(err, w.Flush())
}

// writeTail copies and syncs what was appended after the snapshot. The queue's lock is held.
func (r *Rewrite) writeTail(next *os.File) error {
	size := r.queue.size() - r.head
	if size == 0 {
		return nil
	}
	current, err := os.Open(r.queue.path)
	if err != nil {
		return err
	}
	_, err = io.Copy(next, io.NewSectionReader(current, r.head, size))
	return errors.Join(err, current.Close(), next.Sync())
}
