package hdfs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/internal/encoding/pb"
	"github.com/sluicehq/sluice/internal/task"
)

// blockWriter writes one block, through as many pipelines as that takes. The lock of its
// Writer guards it.
type blockWriter struct {
	client *Client
	block  block     // its size counts the bytes sent
	pipe   *pipeline // nil once the block is finalized
	seqno  int64     // of the next packet
	dirty  bool      // data was sent after the last sync packet
}

// send passes data at an offset of the block, or no data, to the pipeline.
func (w *blockWriter) send(ctx context.Context, pk packet) {
	if pk.data == nil {
		pk.offset = w.block.size
	}
	pk.seqno, w.seqno = w.seqno, w.seqno+1
	w.block.size = pk.end()
	w.dirty = !pk.sync && (w.dirty || pk.data != nil)
	w.pipe.send(ctx, pk)
}

// finish makes the block durable and finalizes it, without the DataNodes that fail.
func (w *blockWriter) finish(ctx context.Context) error {
	for retried := false; w.pipe != nil; {
		stage := uint64(stageStreamingRecovery)
		if w.dirty {
			w.send(ctx, packet{sync: true})
		}
		err := w.pipe.wait(ctx, w.seqno)
		if err == nil && w.pipe.failure() == nil {
			// This sync is for the move of the replica into the directory of finalized ones.
			stage = stageCloseRecovery
			w.send(ctx, packet{last: true, sync: true})
			if w.pipe.wait(ctx, w.seqno) == nil {
				w.abort()
				return nil
			}
		}
		if err := w.recover(ctx, stage, &retried); err != nil {
			return fmt.Errorf("recover the pipeline of blk_%d: %w", w.block.id, err)
		}
	}
	return nil
}

// recover replaces the failed pipeline by one of the surviving DataNodes, under a new
// generation stamp, and sends again what was not acknowledged.
func (w *blockWriter) recover(ctx context.Context, stage uint64, retried *bool) error {
	c, cause := w.client, w.pipe.failure()
	acked, unacked := w.pipe.close()
	w.pipe = nil
	defer func() {
		for _, pk := range unacked {
			c.buffers.release(pk.data)
		}
	}()
	for w.pipe == nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		b := w.block
		b.size = acked
		// First, because it fails if the cause is that the file was deleted or taken from us.
		reply, err := c.namenodes.call(ctx, "updateBlockForPipeline", pb.Builder{}.Message(1, b.extended()).String(2, c.name))
		if err != nil {
			return err
		}
		renewed := parseBlock(reply.Message(1))
		w.block.token = renewed.token
		if err := w.dropCulprit(ctx, cause, retried); err != nil {
			return err
		}
		if w.pipe, cause = c.openPipeline(ctx, w.block, setup{stage, renewed.stamp, acked, w.block.size}); cause != nil {
			continue
		}
		if err := w.updatePipeline(ctx, b, renewed.stamp); err != nil {
			return err
		}
	}
	if stage == stageCloseRecovery {
		w.abort()
		return nil
	}
	for _, pk := range unacked {
		w.pipe.send(ctx, pk)
	}
	unacked, w.dirty = nil, true
	return nil
}

// dropCulprit takes the DataNode that broke the pipeline out of the block. If all are alive
// and the error names none, as after a dropped connection, they get one more try.
func (w *blockWriter) dropCulprit(ctx context.Context, cause error, retried *bool) error {
	if _, panicked := errors.AsType[*task.Failure](cause); panicked {
		return cause // no DataNode has caused it
	}
	culprit := w.client.culprit(ctx, &w.block, cause)
	if culprit == nil {
		if !*retried {
			*retried = true
			return nil
		}
		culprit = &nodeError{node: w.block.nodes[0], err: cause}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	w.client.exclude(culprit)
	w.block.nodes = slices.DeleteFunc(slices.Clone(w.block.nodes), func(node datanode) bool { return node.String() == culprit.node.String() })
	if left := len(w.block.nodes); left < max(w.client.cfg.MinReplicas, 1) {
		return fmt.Errorf("%d DataNodes are left; the last to fail was %w", left, culprit)
	}
	return nil
}

// culprit returns the DataNode that caused a failure, or nil. A DataNode that loses its
// neighbour may close its own connections too, so a probe counts for more than the error.
func (c *Client) culprit(ctx context.Context, b *block, cause error) *nodeError {
	culprit, _ := errors.AsType[*nodeError](cause)
	if culprit != nil && culprit.dead {
		return culprit
	}
	if dead := c.findDead(ctx, b); dead != nil {
		return dead
	}
	return culprit
}

// updatePipeline tells the NameNode of the new generation stamp and DataNodes.
func (w *blockWriter) updatePipeline(ctx context.Context, old block, stamp uint64) error {
	renewed := old
	renewed.stamp = stamp
	request := pb.Builder{}.String(1, w.client.name).Message(2, old.extended()).Message(3, renewed.extended())
	for _, node := range w.block.nodes {
		request = request.Message(4, node.id).String(5, node.storageID)
	}
	_, err := w.client.namenodes.call(ctx, "updatePipeline", request)
	w.block.stamp = stamp
	return err
}

func (w *blockWriter) abort() {
	if w.pipe == nil {
		return
	}
	_, unacked := w.pipe.close()
	for _, pk := range unacked {
		w.client.buffers.release(pk.data)
	}
	w.pipe = nil
}

// maxAllocations bounds the blocks that are tried, each without one more DataNode.
const maxAllocations = 8

// addBlock allocates a file's next block and opens its pipeline. previous may be nil.
func (c *Client) addBlock(ctx context.Context, file inode, previous *block) (*blockWriter, error) {
	var failed error // of the last pipeline
	for range maxAllocations {
		b, err := c.allocate(ctx, file, previous, failed == nil)
		if err != nil {
			if failed != nil && errors.Is(err, ErrNoDataNodes) {
				err = fmt.Errorf("%w; the last to fail was %w", ErrNoDataNodes, failed)
			}
			return nil, err
		}
		if len(b.nodes) < c.cfg.Replication {
			c.readmit(*b)
		}
		if len(b.nodes) < max(c.cfg.MinReplicas, 1) {
			return nil, errors.Join(fmt.Errorf("only %d DataNodes can take a block, and hdfs.minBlockReplicas is %d", len(b.nodes), c.cfg.MinReplicas),
				c.abandon(ctx, file, b))
		}
		pipe, err := c.openPipeline(ctx, *b, setup{stage: stageCreate})
		if err == nil {
			return &blockWriter{client: c, block: *b, pipe: pipe}, nil
		}
		culprit := c.culprit(ctx, b, err)
		if culprit == nil {
			culprit = &nodeError{node: b.nodes[0], err: err}
		}
		if err := c.abandon(ctx, file, b); err != nil {
			return nil, err
		}
		c.exclude(culprit)
		failed = culprit
	}
	return nil, fmt.Errorf("%d pipelines in a row failed, the last at %w", maxAllocations, failed)
}

// allocate asks for a block on DataNodes that are not excluded. If there are none,
// forgive gives the excluded ones another chance: they may have been restarted.
func (c *Client) allocate(ctx context.Context, file inode, previous *block, forgive bool) (*block, error) {
	request := pb.Builder{}.String(1, file.path).String(2, c.name).Uint(5, file.id)
	if previous != nil {
		request = request.Message(3, previous.extended())
	}
	excluded := c.excluded.list()
	for _, node := range excluded {
		request = request.Message(4, node.info)
	}
	reply, err := c.namenodes.call(ctx, "addBlock", request)
	if forgive && len(excluded) > 0 && errors.Is(err, ErrNoDataNodes) {
		for _, node := range excluded {
			c.excluded.remove(node)
		}
		return c.allocate(ctx, file, previous, false)
	}
	if err != nil {
		return nil, err
	}
	b := parseBlock(reply.Message(1))
	b.size = 0
	return b, reply.Err()
}

func (c *Client) abandon(ctx context.Context, file inode, b *block) error {
	_, err := c.namenodes.call(ctx, "abandonBlock", pb.Builder{}.Message(1, b.extended()).String(2, file.path).String(3, c.name).Uint(4, file.id))
	return err
}

// packetSize is the most data in one packet.
const packetSize = 256 << 10

// bufferSizes are the pooled capacities, so that a file with little to send holds little.
var bufferSizes = [...]int{4 << 10, 16 << 10, 64 << 10, packetSize}

var bufferPools [len(bufferSizes)]sync.Pool

// maxBuffered is the memory in one client's packets above which writers stop collecting
// data and wait for their acks. Each file may exceed it by one packet.
const maxBuffered = 24 << 20

// buffer is the data of one packet.
type buffer struct {
	b     []byte
	class int
}

func (b *buffer) bytes() []byte {
	if b == nil {
		return nil
	}
	return b.b
}

// buffers hands out packet buffers and counts their memory.
type buffers struct{ held atomic.Int64 }

func (m *buffers) exhausted() bool { return m.held.Load() > maxBuffered }

// append is the built-in for up to packetSize bytes in all. old may be nil.
func (m *buffers) append(old *buffer, p []byte) *buffer {
	need := len(old.bytes()) + len(p)
	if old != nil && need <= cap(old.b) {
		old.b = append(old.b, p...)
		return old
	}
	class := 0
	for bufferSizes[class] < need {
		class++
	}
	grown, ok := bufferPools[class].Get().(*buffer)
	if !ok {
		grown = &buffer{b: make([]byte, 0, bufferSizes[class]), class: class}
	}
	m.held.Add(int64(cap(grown.b)))
	grown.b = append(append(grown.b[:0], old.bytes()...), p...)
	m.release(old)
	return grown
}

func (m *buffers) release(b *buffer) {
	if b != nil {
		m.held.Add(-int64(cap(b.b)))
		bufferPools[b.class].Put(b)
	}
}
