package broker

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/metacopy"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// After a write of the copy, the next waits for copyPauseMin and for copyPauseFactor times its duration.
	copyPauseMin    = 100 * time.Millisecond
	copyPauseFactor = 10
	// copyRetry is the pause after a write has failed.
	copyRetry = 10 * time.Second
)

// metadataCopier keeps the copy of package metacopy up to date, without delaying any change.
type metadataCopier struct {
	env    *nodeEnv
	newest atomic.Pointer[controller.Image]
	begun  atomic.Bool
	wake   bell
	// These belong to run. written is the epoch of the copy.
	written record.Offset
	failing bool
}

// begin says that the metadata is current, and that any repair is done with the old copy.
func (m *metadataCopier) begin() {
	if !m.begun.Swap(true) {
		m.wake.ring()
	}
}

// follow has image copied soon.
func (m *metadataCopier) follow(image *controller.Image) {
	m.newest.Store(image)
	m.wake.ring()
}

// run copies the newest image, for the last time when ctx ends.
func (m *metadataCopier) run(ctx context.Context) {
	for task.Wait(ctx, m.wake) == nil {
		began := time.Now()
		if !m.copyNewest() {
			continue
		}
		pause := max(copyPauseMin, copyPauseFactor*time.Since(began))
		if m.failing {
			pause = copyRetry
			m.wake.ring()
		}
		backoff.Sleep(ctx, pause)
	}
	m.copyNewest()
}

// copyNewest reports whether there was anything to write.
func (m *metadataCopier) copyNewest() bool {
	image := m.newest.Load()
	if m.env.Dir == "" || !m.begun.Load() || image == nil || image.Epoch == m.written {
		return false
	}
	batches, err := image.Snapshot(time.Now())
	if err == nil {
		err = metacopy.Write(m.env.Dir, m.env.cipher(), metacopy.Copy{Epoch: image.Epoch, Batches: batches})
	}
	if err == nil {
		m.written = image.Epoch
	} else if !m.failing {
		m.env.Log.Warn("cannot write the second copy of the metadata, which only a repair needs; retrying", "err", err)
	}
	m.failing = err != nil
	return true
}

func (e *nodeEnv) cipher() metacopy.Cipher {
	if cipher := e.Store.Cipher(); cipher != nil {
		return cipher
	}
	return nil
}
