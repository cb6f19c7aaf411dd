// Package durability keeps a checkpoint beside Badger, by which a start finds lost transactions.
package durability

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/segment"
)

// OpCheckpoint is the step that writes the checkpoint, for fault injection.
const OpCheckpoint = "witness.sync"

// Writer keeps the checkpoint up to date: two slots by turns, so that a torn
// write leaves the other. Sequence and High never fall, and it names no transaction before its fsync.
type Writer struct {
	dir    *datadir.Dir
	health *health.State
	// progress returns how far the store is now: NextGID, Ends, Sequence and High.
	progress func() Checkpoint

	f     *os.File // nil until Start
	mu    sync.Mutex
	now   Checkpoint
	names *names
	// settled: the logs are as they will be; before, the ends are what the run
	// before has left.
	settled bool
	dirty   chan struct{}
	quit    chan struct{}
	done    chan struct{}
}

func New(dir *datadir.Dir, h *health.State, progress func() Checkpoint) *Writer {
	return &Writer{dir: dir, health: h, progress: progress, dirty: make(chan struct{}, 1), quit: make(chan struct{}), done: make(chan struct{})}
}

// Start takes over from the last run and says that the store is open.
func (w *Writer) Start(from Checkpoint) error {
	f, err := os.OpenFile(filepath.Join(w.dir.Path, "witness"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	names, err := openNames(w.dir.Path)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	from.Starting = from.Starting || from.Clean
	w.f, w.now, w.names = f, from, names
	if err = w.write(false); err == nil {
		err = segment.SyncDir(w.dir.Faults, w.dir.Path)
	}
	if err != nil {
		w.closeFiles()
		w.f = nil
		return err
	}
	task.Go(health.StopNode, w.run)
	return nil
}

// Settle says that recovery has dealt with all that earlier runs may have lost.
func (w *Writer) Settle() error {
	w.mu.Lock()
	w.now.Boot, w.now.Starting, w.now.Flushed, w.settled = w.dir.Boot, false, false, true
	w.mu.Unlock()
	return w.write(false)
}

// NoteFlushed sets Checkpoint.Flushed, before a Stop that is not clean.
func (w *Writer) NoteFlushed() error {
	w.mu.Lock()
	w.now.Flushed = true
	w.mu.Unlock()
	return w.write(false)
}

// Name notes the name of a log without a segment.
func (w *Writer) Name(gid uint32, name string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.names.add(gid, name)
}

// Touch has the checkpoint written soon.
func (w *Writer) Touch() { task.Notify(w.dirty) }

func (w *Writer) run() {
	defer close(w.done)
	for {
		select {
		case <-w.quit:
			return
		case <-w.dirty:
		}
		select {
		case <-w.quit:
			return
		case <-time.After(checkpointEvery):
		}
		if err := w.write(false); err != nil {
			w.health.Fail(err)
			return
		}
	}
}

// Stop ends the writer, after recording whether the stop is clean. It does nothing before Start.
func (w *Writer) Stop(clean bool) error {
	if w.f == nil {
		return nil
	}
	close(w.quit)
	<-w.done
	defer w.closeFiles()
	if !clean {
		return nil
	}
	if err := w.write(true); err != nil {
		return err
	}
	return os.RemoveAll(w.names.f.Name())
}

// closeFiles ignores errors: what counts was fsynced.
func (w *Writer) closeFiles() { _, _ = w.f.Close(), w.names.f.Close() }

func (w *Writer) write(clean bool) error {
	defer w.health.Latency.End(w.health.Latency.Begin())
	w.mu.Lock()
	defer w.mu.Unlock()
	at := w.progress()
	w.now.NextGID = max(w.now.NextGID, at.NextGID)
	if w.settled {
		w.now.Ends = at.Ends
	}
	synced := w.names.added
	if err := w.names.sync(); err != nil {
		return fmt.Errorf("write the durability checkpoint: %w", err)
	}
	if synced {
		at = w.progress() // the store went on during that fsync
	}
	w.now.generation++
	w.now.Sequence = max(w.now.Sequence, at.Sequence)
	w.now.High = max(w.now.High, at.High)
	w.now.Shared = max(w.now.Shared, w.dir.Shared.Durable())
	w.now.Clean = clean
	manifest, err := w.now.Manifest.Follow(w.dir.BadgerDir())
	if err != nil {
		return fmt.Errorf("write the durability checkpoint: %w", err)
	}
	w.now.Manifest = manifest
	if err := segment.Before(w.dir.Faults, OpCheckpoint, w.f.Name()); err != nil {
		return fmt.Errorf("write the durability checkpoint: %w", err)
	}
	if _, err := w.f.WriteAt(w.now.Encode(), int64(w.now.generation%2)*checkpointSlot); err != nil {
		return fmt.Errorf("write the durability checkpoint: %w", err)
	}
	if err := segment.Fdatasync(w.f); err != nil {
		return fmt.Errorf("write the durability checkpoint: %w", err)
	}
	w.dir.Disks.Checkpointed(w.now.Sequence)
	return nil
}
