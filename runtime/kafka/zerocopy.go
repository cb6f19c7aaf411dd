package kafka

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"syscall"

	"github.com/sluicehq/sluice/actors/consumer"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
	"github.com/sluicehq/sluice/runtime/kafka/internal/sendfile"
)

// On a plaintext TCP connection large batches go from the page cache to the socket by
// sendfile. The store has verified them, and says when that no longer holds; the
// response is then spilled, as for a slow client, and its rest is read and copied.

const (
	// budgetPerSocket allows one socket with queued pages. Its few unsent bytes may keep a
	// whole huge page from being evicted.
	budgetPerSocket = 4 << 20
	// budgetPerDeepSocket allows one of them to queue deepUnsent bytes instead, so that its
	// writer is woken less often.
	budgetPerDeepSocket, deepUnsent = 32 << 20, 4 << 20
	// localUnsent is the queue for a client on this machine. No network holds its bytes back,
	// and with a backlog BBR paces them, at the cost of a timer for each packet.
	localUnsent = 32 << 10
	// heldMin is the fetch memory up to which a response with file batches is not spilled
	// just because that memory is short.
	heldMin = 64 << 10
)

// takeResult adds the records of res, which can be read from log again.
func (o *output) takeResult(res *consumer.Result, log partition.Ref) {
	at := 0
	for i := range res.Files {
		b := &res.Files[i]
		if i == 0 || at < b.At {
			o.takeRecords(res.Records[at:b.At], log)
			o.cut()
		}
		o.pieces = append(o.pieces, piece{file: b, log: log})
		at, o.fileBytes, o.spillable = b.At, o.fileBytes+b.Size(), true
	}
	o.takeRecords(res.Records[at:], log)
}

// unwritten are the pieces that vector has elements for.
func (o *output) unwritten() []piece { return o.pieces[len(o.pieces)-len(o.vector):] }

// pushOutput is push for all of out.
func (c *conn) pushOutput(out *output, t *transfer) error {
	if out.fileBytes == 0 {
		return c.push(&out.vector, t, out.spillable)
	}
	// No TCP_CORK: a corked partial packet can exceed the unsent limit, and stalls the writer for 200 ms.
	switch usual := unsentLimit(c.server.memory.limit); {
	case out.fileBytes <= 2*usual:
	case c.zeroCopy.Local() && !c.server.memory.allRemote:
		c.zeroCopy.LimitUnsent(min(localUnsent, usual))
		defer c.zeroCopy.LimitUnsent(usual)
	case c.deepQueue.Acquire():
		defer c.deepQueue.Release()
		c.deepQueue.LimitUnsent(deepUnsent)
		defer c.deepQueue.LimitUnsent(usual)
	}
	// Batches in files take no fetch memory, so spilling them would free none.
	frees := out.held > heldMin
	return c.pushWith(func() (int64, error) { return c.writeMixed(out) }, t, true, frees)
}

// writeMixed writes the rest of out until the socket's deadline.
func (c *conn) writeMixed(out *output) (written int64, err error) {
	waitErr := c.zeroCopy.Write(func(socket uintptr) bool {
		for err == nil && len(out.vector) > 0 {
			var n int
			var done bool
			if b := out.unwritten()[0].file; b != nil {
				n, err = b.Send(int(socket), out.fileSent)
				c.server.memory.zeroCopyBytes.Add(int64(n))
				out.fileSent += n
				done = out.fileSent == b.Size()
			} else {
				n, err = sendfile.Write(socket, out.vector[0])
				out.vector[0] = out.vector[0][n:]
				done = len(out.vector[0]) == 0
			}
			if written += int64(n); done {
				out.vector, out.fileSent = out.vector[1:], 0
			}
		}
		if errors.Is(err, syscall.EAGAIN) {
			err = nil
			return false
		}
		return true
	})
	switch {
	case waitErr != nil:
		return written, waitErr
	case errors.Is(err, segment.ErrStale):
		return written, errBlocked
	}
	return written, err
}

// spillFile adds b, of which sent bytes are written, to chunks. kept goes before it.
func spillFile(chunks []chunk, kept []byte, log partition.Ref, b *persistence.FileBatch, sent int) []chunk {
	n := len(chunks)
	if n == 0 || len(kept) > 0 || !chunks[n-1].ofFiles || chunks[n-1].log != log || chunks[n-1].size+b.Size() > chunkBytes {
		chunks = append(chunks, chunk{kept: kept, log: log, from: b.Last, sent: sent, ofFiles: true})
	}
	k := &chunks[len(chunks)-1]
	k.size, k.to, k.digest = k.size+b.Size(), b.Last+1, addChecksum(k.digest, b.Checksum())
	return chunks
}

// digestOf is what k.digest must be if batches are those that were spilled.
func (k *chunk) digestOf(batches []byte) (digest uint32) {
	if !k.ofFiles {
		return firstChunk(k.log, batches).digest
	}
	for len(batches) > 0 {
		size := record.Batch(batches).Size()
		digest, batches = addChecksum(digest, checksum.Of(batches[:size])), batches[size:]
	}
	return digest
}

// addChecksum extends the digest of a chunk of file batches, whose headers were never read.
func addChecksum(digest, checksum uint32) uint32 {
	return crc32.Update(digest, crc32.IEEETable, binary.BigEndian.AppendUint32(nil, checksum))
}
