package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/metacopy"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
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

// leadPoll is how often a node asks whether it leads the metadata log, of which it has the only replica.
const leadPoll = 10 * time.Millisecond

// rebuildMetadata ends the only replica of the metadata with a whole snapshot, after a repair that may
// have dropped any of its batches. The snapshot joins what is left with the node's second copy.
// It runs before the controller starts, and can be repeated.
func (r *recovery) rebuildMetadata(ctx context.Context, metadata partition.Ref) error {
	if !r.repaired.Load() {
		return nil
	}
	image, err := r.salvageMetadata(r.env.Store.FindLog(metadataLogName))
	if err != nil {
		return fmt.Errorf("read the metadata that a repair has left: %w", err)
	}
	if image.Epoch == 0 && metadata.LogEnd() == 0 {
		return nil // it begins like a new one
	}
	batches, err := image.Snapshot(time.Now())
	if err == nil {
		err = appendSnapshot(ctx, metadata, batches, image.Epoch)
	}
	if err != nil {
		return fmt.Errorf("rebuild the metadata after a repair: %w", err)
	}
	return nil
}

// salvageMetadata also sets metadataWhole.
func (r *recovery) salvageMetadata(log *persistence.Log) (*controller.Image, error) {
	batches := func(yield func(record.Batch, error) bool) { eachBatch(log, yield) }
	left, err := controller.Salvage(nil, batches)
	if err != nil {
		return nil, err
	}
	saved, err := r.env.copiedMetadata()
	if err != nil {
		r.env.Log.Warn("cannot read the second copy of the metadata; continuing with what the repair has left", "err", err)
		return left, nil
	}
	otherNode := func(b controller.Broker) bool { return b.Node != r.env.Node() && b.State != controller.Gone }
	if saved.ClusterID == "" || saved.ClusterID != cmp.Or(left.ClusterID, saved.ClusterID) || slices.ContainsFunc(saved.Brokers, otherNode) {
		return left, nil
	}
	lostBelow, err := log.LostBelow(math.MaxInt64)
	if err != nil {
		return nil, err
	}
	r.metadataWhole.Store(lostBelow <= saved.Epoch)
	r.env.Log.Warn("the repaired node continues with the second copy of its metadata; after a crash, that may lack the last second's changes", "topics", len(saved.Topics()))
	return controller.Salvage(saved, batches)
}

// copiedMetadata returns an empty image if the node has no copy.
func (e *nodeEnv) copiedMetadata() (image *controller.Image, err error) {
	var saved metacopy.Copy
	if e.Dir != "" {
		if saved, err = metacopy.Read(e.Dir, e.cipher()); err != nil {
			return nil, err
		}
	}
	image, err = controller.Replay(func(yield func(record.Batch, error) bool) {
		for _, b := range saved.Batches {
			if !yield(b, nil) {
				return
			}
		}
	})
	if err != nil {
		return nil, err
	}
	image.Epoch = saved.Epoch
	return image, nil
}

// appendSnapshot writes batches at offsets from least on: the metadata refers to offsets of its own log.
// Only a mirror can skip offsets.
func appendSnapshot(ctx context.Context, metadata partition.Ref, batches []record.Batch, least record.Offset) error {
	config := metadata.Config()
	defer metadata.Configure(config)
	config.Mirror = partition.MirrorCopying
	metadata.Configure(config)
	for {
		end := metadata.HighWatermark()
		next := max(end, least)
		for _, b := range batches {
			record.SetBaseOffset(b, next)
			record.SetLeaderEpoch(b, -1)
			next = b.LastOffset() + 1
		}
		err := partition.MirrorRef{Ref: metadata, Epoch: metadata.LeaderEpoch()}.Copy(ctx, end, batches, next)
		if !errors.Is(metadataError(err), controller.ErrNotController) || !backoff.Sleep(ctx, leadPoll) {
			return err
		}
	}
}
