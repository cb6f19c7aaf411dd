package hdfs

import (
	"context"
	"errors"
	"io/fs"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/encoding/pb"
	"github.com/sluicehq/sluice/internal/task"
)

// inode names a file to the NameNode. The id wins, so writing survives a rename.
type inode struct {
	path string
	id   uint64
}

// Writer appends to a new file. It is safe for concurrent use, and Write goes on while
// a Sync waits. After an error the file stays open until [Client.RecoverLease], and
// every call fails, except a Sync of bytes that are durable already.
//
// When a DataNode fails, the Writer completes the current block on the others and ends it
// short. The NameNode then restores that block's replicas, and the next block gets a full
// pipeline. So no data is copied while writes wait, and no spare DataNode is needed.
type Writer struct {
	client *Client
	inode

	mu      sync.Mutex
	size    int64   // bytes written
	sent    int64   // of these, bytes passed to a pipeline
	synced  int64   // of these, durable bytes
	pending *buffer // the others; nil if there are none
	// partial is the incomplete chunk at the end of what was sent. A checksum covers a
	// chunk from its start, so the next packet repeats it.
	partial   []byte
	last      *blockWriter // nil before the first block
	reported  time.Time    // when the NameNode last heard the length of last; zero for never
	keepAlive *time.Timer  // runs while a pipeline is open
	err       error
}

// Create creates a file and its parent directories. It fails with fs.ErrExist if the name
// is taken. The file is replicated even in a directory with an erasure coding policy,
// because striped files support neither Sync nor Truncate.
func (c *Client) Create(ctx context.Context, name string) (*Writer, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	ctx, cancel := c.graceful(ctx)
	defer cancel()
	const create, shouldReplicate = 0x01, 0x80
	masked, unmasked := c.permission(0o666)
	// No crypto protocol is offered, so the NameNode refuses an encryption zone.
	reply, err := c.callOn(ctx, "create", name, pb.Builder{}.Message(2, masked).String(3, c.name).Uint(4, create|shouldReplicate).
		Bool(5, true).Uint(6, uint64(c.cfg.Replication)).Int(7, c.cfg.BlockSize).Message(9, unmasked))
	if err != nil {
		return nil, err
	}
	status := reply.Message(1)
	if status.Has(17) {
		return nil, pathError("create", name, errors.Join(errors.New("the NameNode insists on erasure coding; use a replicated directory"), c.Remove(ctx, name)))
	}
	w := &Writer{client: c, inode: inode{name, status.Uint(13)}}
	c.lease.add(w)
	return w, nil
}

// ID is the file's FileInfo.ID.
func (w *Writer) ID() uint64 { return w.id }

// Write appends p, and does not keep it. It sends full packets, and waits only for room in
// the window. The rest stays in memory until the next Flush, Sync or Close.
func (w *Writer) Write(ctx context.Context, p []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(p) > 0 && w.err == nil {
		room := w.packetRoom()
		n := min(len(p), room)
		if w.pending == nil {
			w.pending = w.client.buffers.append(nil, w.partial)
		}
		w.pending = w.client.buffers.append(w.pending, p[:n])
		w.size, p = w.size+int64(n), p[n:]
		if n == room || w.client.buffers.exhausted() {
			w.do(ctx, w.sendAndPace)
		}
	}
	return w.err
}

// streaming reports whether the last block takes more data.
func (w *Writer) streaming() bool { return w.last != nil && w.last.pipe != nil }

// packetRoom is how many more bytes fit into the pending packet.
func (w *Writer) packetRoom() int {
	inBlock := w.size - w.sent
	if w.streaming() {
		inBlock += w.last.block.size
	}
	return int(min(packetSize-int64(len(w.partial))-(w.size-w.sent), w.client.cfg.BlockSize-inBlock))
}

// do runs a step that uses the network. Its failure is the Writer's.
func (w *Writer) do(ctx context.Context, step func(context.Context) error) {
	if w.err != nil {
		return
	}
	ctx, cancel := w.client.graceful(ctx)
	defer cancel()
	if err := step(ctx); err != nil {
		w.release(pathError("write", w.path, err))
	}
}

func (w *Writer) sendAndPace(ctx context.Context) error {
	if err := w.send(ctx, false); err != nil || !w.streaming() {
		return err
	}
	// A writer waits only for its own acks: the owner of other buffers may be idle.
	oldest := w.last.seqno - window
	if w.client.buffers.exhausted() {
		oldest = w.last.seqno
	}
	if w.last.pipe.wait(ctx, oldest) != nil {
		return w.endBlock(ctx)
	}
	return nil
}

// send passes the pending bytes to the pipeline, and ends a block that is full or has failed.
func (w *Writer) send(ctx context.Context, sync bool) error {
	switch {
	case w.pending != nil:
		if err := w.ensureBlock(ctx); err != nil {
			return err
		}
		data := w.pending
		pk := packet{offset: w.last.block.size - int64(len(w.partial)), data: data, sync: sync}
		w.partial = append(w.partial[:0], data.b[len(data.b)-len(data.b)%chunkSize:]...)
		w.pending, w.sent = nil, w.size
		w.last.send(ctx, pk)
	case !w.streaming():
		return nil
	case sync && w.last.dirty:
		w.last.send(ctx, packet{sync: true})
	}
	if w.last.block.size == w.client.cfg.BlockSize || w.last.pipe.failure() != nil {
		return w.endBlock(ctx)
	}
	return nil
}

func (w *Writer) ensureBlock(ctx context.Context) error {
	if w.streaming() {
		return nil
	}
	var previous *block
	if w.last != nil {
		previous = &w.last.block
	}
	next, err := w.client.addBlock(ctx, w.inode, previous)
	if err != nil {
		return err
	}
	w.last, w.reported = next, time.Time{}
	if w.keepAlive == nil {
		w.keepAlive = time.AfterFunc(w.heartbeatInterval(), task.Guard(task.Logged(w.client.cfg.Log, "HDFS heartbeat", w.crashed), w.heartbeat))
	}
	return nil
}

// endBlock makes all that was sent durable. What follows goes into a new block.
func (w *Writer) endBlock(ctx context.Context) error {
	if err := w.last.finish(ctx); err != nil {
		return err
	}
	if w.pending != nil {
		w.pending.b = append(w.pending.b[:0], w.pending.b[len(w.partial):]...)
	}
	w.partial = w.partial[:0]
	return nil
}

func (w *Writer) heartbeatInterval() time.Duration {
	if idle := w.client.cfg.DataNodeIdleTimeout; idle > 0 {
		return min(idle/3, renewEvery)
	}
	return renewEvery
}

// heartbeat keeps DataNodes from closing an idle pipeline, and repairs one that has failed.
func (w *Writer) heartbeat() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.do(context.Background(), func(ctx context.Context) error {
		if !w.streaming() {
			w.keepAlive = nil
			return nil
		}
		w.keepAlive.Reset(w.heartbeatInterval())
		if w.last.pipe.failure() != nil {
			return w.endBlock(ctx)
		}
		w.last.send(ctx, packet{})
		return nil
	})
}

// Flush returns when every DataNode of the pipeline has all that was written, so that it
// survives a crash of this process. Hadoop calls it hflush.
func (w *Writer) Flush(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.do(ctx, func(ctx context.Context) error { return w.flush(ctx, false) })
	return w.err
}

// Sync returns when the first size bytes are on the DataNodes' disks. Hadoop calls it hsync.
func (w *Writer) Sync(ctx context.Context, size int64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if size <= w.synced {
		return nil
	}
	w.do(ctx, func(ctx context.Context) error { return w.flush(ctx, true) })
	return w.err
}

// flush releases the lock while it waits for the acks.
func (w *Writer) flush(ctx context.Context, sync bool) error {
	if err := w.send(ctx, sync); err != nil || w.last == nil {
		return err
	}
	sent, last, length := w.sent, w.last, w.last.block.size
	if pipe, seqno := last.pipe, last.seqno; pipe != nil {
		w.mu.Unlock()
		err := pipe.wait(ctx, seqno)
		w.mu.Lock()
		if w.err != nil {
			return w.err
		}
		if err != nil && last.pipe != nil { // else a Write has ended the block meanwhile
			if err := w.endBlock(ctx); err != nil {
				return err
			}
		}
	}
	if last == w.last { // else addBlock has told the NameNode its length
		if err := w.report(ctx, length); err != nil {
			return err
		}
	}
	if sync {
		w.synced = max(w.synced, sent)
	}
	return nil
}

const (
	// reportEvery is how often a file that is being written reports its length.
	reportEvery = 10 * time.Second
	// reportTimeout bounds the wait for a report that can be skipped.
	reportTimeout = time.Second
)

// report tells the NameNode the length of the last block. The first report is essential:
// lease recovery may drop a block that the NameNode believes empty. Later ones update the
// size in listings and reveal that the file was deleted; writing goes on without them.
func (w *Writer) report(ctx context.Context, length int64) error {
	essential := w.reported.IsZero()
	if !essential {
		if time.Since(w.reported) < reportEvery || w.client.reportsPaused() {
			return nil
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, reportTimeout)
		defer cancel()
	}
	_, err := w.client.namenodes.call(ctx, "fsync", pb.Builder{}.String(1, w.path).String(2, w.client.name).Sint(3, length).Uint(4, w.id))
	w.reported = time.Now()
	if err == nil || essential || errors.Is(err, fs.ErrNotExist) || errors.Is(err, errLeaseLost) {
		return err
	}
	w.client.pauseReports()
	return nil
}

// Rewind drops the bytes beyond size if none of them has been sent, and reports whether
// the file now has that size.
func (w *Writer) Rewind(size int64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil || size < w.sent || size > w.size {
		return false
	}
	if size == w.sent {
		w.client.buffers.release(w.pending)
		w.pending = nil
	} else {
		w.pending.b = w.pending.b[:len(w.pending.b)-int(w.size-size)]
	}
	w.size = size
	return true
}

// The DataNodes report a finalized block to the NameNode within milliseconds.
var completePoll = backoff.Policy{Min: time.Millisecond, Max: 400 * time.Millisecond}

// Close makes the file durable and complete, and gives up the lease.
func (w *Writer) Close(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.do(ctx, w.complete)
	if w.err != nil {
		return w.err
	}
	w.synced = w.size
	w.release(pathError("write", w.path, fs.ErrClosed))
	return nil
}

func (w *Writer) complete(ctx context.Context) error {
	if err := w.send(ctx, true); err != nil {
		return err
	}
	request := pb.Builder{}.String(1, w.path).String(2, w.client.name).Uint(4, w.id)
	if w.last != nil {
		if err := w.endBlock(ctx); err != nil {
			return err
		}
		request = request.Message(3, w.last.block.extended())
	}
	for try, start := 0, time.Now(); time.Since(start) < w.client.cfg.Timeout; try++ {
		if reply, err := w.client.namenodes.call(ctx, "complete", request); err != nil || reply.Bool(1) {
			return err
		}
		if err := completePoll.Wait(ctx, try); err != nil {
			return err
		}
	}
	return errors.New("the NameNode still lacks enough replicas of the last block")
}

// Abort releases the Writer and leaves the file as a crash would.
func (w *Writer) Abort() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.release(pathError("write", w.path, fs.ErrClosed))
}

func (w *Writer) release(err error) {
	if w.err != nil {
		return
	}
	w.err = err
	if w.last != nil {
		w.last.abort()
	}
	if w.keepAlive != nil {
		w.keepAlive.Stop()
	}
	w.client.buffers.release(w.pending)
	w.pending, w.partial = nil, nil
	w.client.lease.remove(w)
}

// crashed fails the file with the panic of its heartbeat.
func (w *Writer) crashed(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.do(context.Background(), func(context.Context) error { return err })
}
