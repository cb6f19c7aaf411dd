package hdfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/sluicehq/sluice/internal/encoding/pb"
)

// Reader reads a file up to the size it had when it was opened. It verifies checksums,
// and goes on from another replica when one fails. One goroutine at a time uses it.
type Reader struct {
	client       *Client
	ctx          context.Context
	path         string
	offset, size int64

	block   *block // that holds offset, or did; its nodes are those still to be tried
	replica *replicaReader
	failed  error // of the last replica
}

// Open returns a Reader that starts at offset. ctx also governs its reads. Of a file that
// is still open it reads what the writer has reported to the NameNode.
func (c *Client) Open(ctx context.Context, name string, offset int64) (*Reader, error) {
	if offset < 0 {
		return nil, pathError("open", name, fs.ErrInvalid)
	}
	r := &Reader{client: c, ctx: ctx, path: name, offset: offset}
	var err error
	if r.block, r.size, err = c.locate(ctx, name, offset); err != nil {
		return nil, err
	}
	return r, nil
}

// OpenRange is Open for a file that ends at most length bytes after offset.
func (c *Client) OpenRange(ctx context.Context, name string, offset, length int64) (*Reader, error) {
	r, err := c.Open(ctx, name, offset)
	if err == nil {
		r.size = min(r.size, offset+length)
	}
	return r, err
}

// blockLocations returns a LocatedBlocksProto for one byte of a file.
func (c *Client) blockLocations(ctx context.Context, name string, offset int64) (pb.Message, error) {
	reply, err := c.callOn(ctx, "getBlockLocations", name, pb.Builder{}.Int(2, offset).Int(3, 1))
	if err == nil && !reply.Has(1) {
		err = pathError("open", name, fs.ErrNotExist)
	}
	return reply.Message(1), err
}

// HasBlocks reports whether a writer has begun to send data to a file. Its size cannot tell.
func (c *Client) HasBlocks(ctx context.Context, name string) (bool, error) {
	located, err := c.blockLocations(ctx, name, 0)
	return located.Has(2) || located.Has(4), err
}

// locate returns the block that holds offset, or nil, and the size of the file.
func (c *Client) locate(ctx context.Context, name string, offset int64) (found *block, size int64, err error) {
	located, err := c.blockLocations(ctx, name, offset)
	switch {
	case err != nil:
		return nil, 0, err
	case located.Has(6):
		return nil, 0, pathError("open", name, ErrEncrypted)
	case located.Has(7):
		return nil, 0, pathError("open", name, ErrErasureCoded)
	}
	size = located.Int(1) // without a block that is being written
	for _, m := range append(located.Messages(2), located.Message(4)) {
		b := parseBlock(m)
		size = max(size, b.offset+b.size)
		if found == nil && b.offset <= offset && offset < b.offset+b.size {
			found = b
		}
	}
	if found != nil {
		// The NameNode sorts replicas by distance. Those that have failed go last.
		slices.SortStableFunc(found.nodes, func(a, b datanode) int {
			return c.excluded.firstDead([]datanode{a}) - c.excluded.firstDead([]datanode{b})
		})
	}
	return found, size, pathError("open", name, located.Err())
}

func (r *Reader) Read(p []byte) (int, error) {
	if r.offset >= r.size {
		return 0, io.EOF
	}
	for {
		if r.replica == nil {
			if err := r.nextReplica(); err != nil {
				return 0, pathError("read", r.path, err)
			}
		}
		n, err := r.replica.read(r.ctx, p[:min(int64(len(p)), r.size-r.offset, r.blockEnd()-r.offset)])
		r.offset += int64(n)
		if err != nil || r.offset == r.blockEnd() {
			_ = r.Close()
		}
		if err == nil {
			return n, nil
		}
		r.skipReplica(err)
	}
}

func (r *Reader) blockEnd() int64 { return r.block.offset + r.block.size }

func (r *Reader) skipReplica(err error) {
	r.failed, r.block.nodes = &nodeError{node: r.block.nodes[0], err: err}, r.block.nodes[1:]
}

// nextReplica connects to the first replica that serves offset.
func (r *Reader) nextReplica() (err error) {
	if r.block == nil || r.offset >= r.blockEnd() {
		if r.block, _, err = r.client.locate(r.ctx, r.path, r.offset); err != nil {
			return errors.Unwrap(err)
		}
		if r.block == nil {
			return io.ErrUnexpectedEOF // the file was truncated
		}
		r.failed = nil
	}
	for len(r.block.nodes) > 0 && r.ctx.Err() == nil {
		node := r.block.nodes[0]
		if r.replica, err = r.client.openReplica(r.ctx, node, r.block, r.offset-r.block.offset, min(r.size, r.blockEnd())-r.offset); err == nil {
			return nil
		}
		r.skipReplica(err)
	}
	if err := r.ctx.Err(); err != nil {
		return err
	}
	id := r.block.id
	r.block = nil // a later Read asks the NameNode again
	if r.failed == nil {
		return fmt.Errorf("blk_%d has no replica", id)
	}
	return fmt.Errorf("no replica of blk_%d can be read: %w", id, r.failed)
}

// Close releases the connection to the DataNode.
func (r *Reader) Close() error {
	if r.replica != nil {
		_ = r.replica.conn.Close()
		r.replica = nil
	}
	return nil
}
