package webhdfs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/webhdfs"
)

const (
	maxFileBuffer  = 16 << 20 // beyond these, Write does not wait for the commit
	maxTotalBuffer = 64 << 20

	replicaWait = time.Second // for the DataNodes to report a block
	replicaPoll = 50 * time.Millisecond
)

// writer collects what is written between two commits, and sends it in one request.
type writer struct {
	*backend
	*file.DelayedMarker
	id, path string

	sending     sync.Mutex // held during a request; taken before mu
	replication int        // of the file; under sending
	lowered     bool       // under sending

	mu     sync.Mutex
	sent   int64  // acknowledged bytes
	buffer []byte // what follows them
	failed error  // once set, the file's end is unknown and nothing more is sent
}

func (w *writer) Write(ctx context.Context, p []byte) (int, error) {
	w.mu.Lock()
	w.buffer = append(w.buffer, p...)
	held, size := len(w.buffer), w.sent+int64(len(w.buffer))
	w.mu.Unlock()
	total := w.buffered.Add(int64(len(p)))
	if w.Replays && w.proven.Load() && held < maxFileBuffer && total < maxTotalBuffer {
		return len(p), nil
	}
	return len(p), w.send(ctx, size)
}

func (w *writer) Sync(length int64) error {
	if err := w.send(w.ctx, length); err != nil {
		return fmt.Errorf("%w: %w", api.ErrUnavailable, err)
	}
	return nil
}

// send makes the file at least length bytes long.
func (w *writer) send(ctx context.Context, length int64) error {
	w.sending.Lock()
	defer w.sending.Unlock()
	w.mu.Lock()
	sent, buffer, err := w.sent, w.buffer, w.failed
	w.mu.Unlock()
	switch {
	case length <= sent:
		return nil
	case err != nil:
		return err
	case length-sent > int64(len(buffer)):
		return errors.New("the file is closed")
	}
	data := buffer[:length-sent]
	if sent == 0 {
		err = w.client.Create(ctx, w.path, data, w.replication)
	} else if err = w.matchReplication(ctx, sent); err == nil {
		err = w.client.Append(ctx, w.path, data)
	}
	w.proven.Store(err == nil)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failed = err; err == nil {
		n := min(len(data), len(w.buffer))
		w.sent, w.buffer = length, slices.Clone(w.buffer[n:]) // lets go of the sent bytes
		w.buffered.Add(-int64(n))
	}
	return err
}

// matchReplication makes an append possible while the last block lacks a replica. The
// DataNode that serves the request would demand a replacement, and fail if the cluster
// has none; it does not for a file whose factor is met. Publish restores the factor.
func (w *writer) matchReplication(ctx context.Context, size int64) error {
	replicas, err := w.awaitReplicas(ctx, size)
	if _, refused := errors.AsType[*webhdfs.RemoteError](err); refused {
		return nil // a gateway without this call; any other cause fails the append too
	}
	switch {
	case err != nil:
		return err
	case replicas < w.MinReplicas && replicas > 0:
		return fmt.Errorf("%s has %d replicas, fewer than hdfs.minBlockReplicas (%d)", w.path, replicas, w.MinReplicas)
	case replicas == 0 || replicas >= w.replication:
		return nil
	}
	w.Log.Warn("too few DataNodes; lowering the file's replication until it is closed", "file", w.Store()+w.path, "replicas", replicas, "replication", w.replication)
	w.lowered = true
	if err = w.client.SetReplication(ctx, w.path, replicas); err == nil {
		w.replication = replicas
	}
	return err
}

// awaitReplicas counts the replicas of the last block, whose reports may be on their way.
func (w *writer) awaitReplicas(ctx context.Context, size int64) (int, error) {
	for deadline := time.Now().Add(replicaWait); ; {
		replicas, err := w.client.Replicas(ctx, w.path, size-1)
		if err != nil || replicas >= w.replication || time.Now().After(deadline) {
			return replicas, err
		}
		if !backoff.Sleep(ctx, replicaPoll) {
			return 0, ctx.Err()
		}
	}
}

// Undo drops what is not sent. Publish truncates the rest.
func (w *writer) Undo(length int64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	keep := min(max(length-w.sent, 0), int64(len(w.buffer)))
	w.buffered.Add(keep - int64(len(w.buffer)))
	w.buffer = w.buffer[:keep:keep]
	return nil
}

// Deleted is always false: the next append to a deleted file fails, and loses nothing.
func (w *writer) Deleted() bool { return false }

func (w *writer) Close() error {
	defer w.StopMarking()
	_ = w.Undo(0)
	if !w.sending.TryLock() {
		return nil // a failed run does not wait for its request
	}
	defer w.sending.Unlock()
	if w.failed == nil { // changes only under sending
		w.FlushMark() // Publish may not follow
		w.backend.mu.Lock()
		defer w.backend.mu.Unlock()
		w.closed[w.id] = closedFile{w.sent, w.lowered}
	}
	return nil
}
