package hdfs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/encoding/pb"
	"github.com/sluicehq/sluice/internal/task"
)

// The stages in which a pipeline is set up.
const (
	stageStreamingRecovery = 3
	stageCloseRecovery     = 5 // finalizes the replicas at once; no packet follows
	stageCreate            = 6
)

// window is how many packets of one file may be unacknowledged.
const window = 32

// pipeline is a connection to the first of a block's DataNodes, which forwards each packet
// down the chain and acknowledges it for all. It keeps packets until then. After a failure
// it is replaced, not repaired. One goroutine at a time sends; any may wait.
type pipeline struct {
	client *Client
	block  *block // not changed any more
	conn   *transfer
	upload stall.Uploads // of conn

	mu       sync.Mutex
	unacked  []packet
	acked    int64          // bytes of the block that every DataNode has
	ackedSeq int64          // packets before this one are acknowledged
	reading  bool           // readAcks runs, as it does only while there are unacked packets
	changed  task.Broadcast // at each ack or failure
	err      error
}

// setup is what DataNodes need to know to join a pipeline, beside the block.
type setup struct {
	stage       uint64
	newStamp    uint64 // of a recovery
	acked, sent int64  // a replica's length must be in between
}

// openPipeline connects the block's DataNodes.
func (c *Client) openPipeline(ctx context.Context, b block, s setup) (*pipeline, error) {
	b.size = c.cfg.BlockSize // DataNodes reserve this much
	request := pb.Builder{}.Message(1, b.operationHeader(c.name)).Uint(4, s.stage).Uint(5, uint64(len(b.nodes))).
		Int(6, s.acked).Int(7, s.sent).Uint(8, s.newStamp).Message(9, pb.Builder{}.Uint(1, checksumCRC32C).Uint(2, chunkSize)).
		Uint(11, b.nodes[0].storageType).String(16, b.nodes[0].storageID)
	for _, node := range b.nodes[1:] {
		request = request.Message(2, node.info).Uint(12, node.storageType).String(17, node.storageID)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer c.watch(&b, func() uint64 { return 0 }, cancel)()
	conn, err := c.startTransfer(ctx, b.nodes[0], &b, opWriteBlock, request)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err != nil:
		return nil, &nodeError{node: b.nodes[0], err: err}
	}
	if err := conn.refusal(); err != nil {
		_ = conn.Close()
		firstBadLink := slices.IndexFunc(b.nodes, func(node datanode) bool { return node.String() == conn.response.String(2) })
		return nil, &nodeError{node: b.nodes[max(firstBadLink, 0)], err: err}
	}
	p := &pipeline{client: c, block: &b, conn: conn, acked: s.acked}
	p.upload.Add(conn.Conn)
	return p, nil
}

// heads are scratch space for packet headers.
var heads = sync.Pool{New: func() any { return new([64 + packetSize/chunkSize*4]byte) }}

// send takes the packet over, also from a failed pipeline: wait reports the failure.
func (p *pipeline) send(ctx context.Context, pk packet) {
	p.mu.Lock()
	p.unacked = append(p.unacked, pk)
	failed := p.err != nil
	if !failed && !p.reading {
		p.reading = true
		task.Go(task.Logged(p.client.cfg.Log, "HDFS pipeline", p.fail), p.readAcks)
	}
	p.mu.Unlock()
	if failed {
		return
	}
	head := heads.Get().(*[64 + packetSize/chunkSize*4]byte)
	defer heads.Put(head)
	parts := net.Buffers{pk.appendHead(head[:0])}
	if pk.data != nil {
		parts = append(parts, pk.data.b)
	}
	err := during(ctx, p.conn, func() error {
		_, err := parts.WriteTo(p.conn.Conn)
		return err
	})
	if err != nil {
		p.fail(err)
	}
}

func (p *pipeline) readAcks() {
	for more := true; more; {
		stop := p.client.watch(p.block, p.upload.Sent, p.fail)
		ack, err := readDelimited(p.conn.in)
		stop()
		if err == nil {
			more, err = p.accept(ack)
		}
		if err != nil {
			p.fail(err)
			return
		}
	}
}

// accept handles a PipelineAckProto, and reports whether more are due.
func (p *pipeline) accept(ack pb.Message) (more bool, err error) {
	replies, nodes := ack.Uints(2), p.block.nodes
	for i := min(len(replies), len(nodes)) - 1; i >= 0; i-- {
		if replies[i] != statusSuccess {
			return false, &nodeError{node: nodes[i], err: statusError(replies[i], "")}
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		return false, p.err
	}
	pk := p.unacked[0]
	if seqno := ack.Sint(1); seqno != pk.seqno || len(replies) != len(nodes) {
		return false, fmt.Errorf("%d DataNodes acknowledged packet %d, want %d for packet %d", len(replies), seqno, len(nodes), pk.seqno)
	}
	p.acked, p.ackedSeq = pk.end(), pk.seqno+1
	p.client.buffers.release(pk.data)
	p.unacked = slices.Delete(p.unacked, 0, 1)
	p.reading = len(p.unacked) > 0
	p.changed.Wake()
	return p.reading, nil
}

// fail ends the pipeline. The first error counts.
func (p *pipeline) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		p.err = err
		_ = p.conn.Close()
		p.changed.Wake()
	}
}

// wait returns when all packets before seqno are acknowledged, or the pipeline has failed.
func (p *pipeline) wait(ctx context.Context, seqno int64) error {
	for {
		p.mu.Lock()
		done, err := p.ackedSeq >= seqno, p.err
		if done || err != nil {
			p.mu.Unlock()
			if done {
				return nil
			}
			return err
		}
		changed := p.changed.Next()
		p.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			p.fail(ctx.Err())
		}
	}
}

func (p *pipeline) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

var errPipelineClosed = errors.New("the pipeline is closed")

// close ends the pipeline, and returns the packets that are not acknowledged.
func (p *pipeline) close() (acked int64, unacked []packet) {
	p.fail(errPipelineClosed)
	p.mu.Lock()
	defer p.mu.Unlock()
	unacked, p.unacked = p.unacked, nil
	return p.acked, unacked
}
