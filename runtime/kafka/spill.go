package kafka

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"os"
	"time"
	"unsafe"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

// A response that its client does not read is spilled: its records are dropped
// from memory and read from the log again, a chunk at a time, as the client gets
// to them. So a stalled consumer holds a few KiB, and loses nothing.
const (
	// spillTick is how long a write may block while fetch memory is short.
	spillTick = 20 * time.Millisecond
	// spillIdle is how long a write may make no progress otherwise.
	spillIdle = time.Second
	// chunkBytes is how much is read again at a time, unless one batch is larger.
	chunkBytes = 256 << 10
	// probeBytes of a chunk stay in memory: writing them waits for the client.
	probeBytes = 4 << 10
)

var errBlocked = errors.New("the client is not reading its response")

// push writes v, and leaves in it what is unwritten. With spillable set it gives
// up with errBlocked when v's memory is better used elsewhere.
func (c *conn) push(v *net.Buffers, t *transfer, spillable bool) error {
	return c.pushWith(func() (int64, error) { return c.writeBuffers(v) }, t, spillable, spillable)
}

// pushWith is push for whatever write writes. frees: a spill would free fetch memory.
func (c *conn) pushWith(write func() (int64, error), t *transfer, spillable, frees bool) error {
	for progress := time.Now(); ; {
		due := t.due()
		if tick := time.Now().Add(spillTick); spillable && tick.Before(due) {
			due = tick
		}
		_ = c.socket.SetWriteDeadline(due)
		n, err := write()
		if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.moved += n
			return err
		}
		if t.moved += n; n > 0 {
			progress = time.Now()
		}
		if spillable {
			if pool := c.server.memory.fetch.Stats(); frees && pool.Used > pool.Limit/2 || time.Since(progress) >= spillIdle {
				return errBlocked
			}
		}
		if err := t.check(func() bool { return !spillable && c.starvesOthers() }); err != nil {
			return err
		}
	}
}

// writeBuffers spares a single buffer the cost of writev.
func (c *conn) writeBuffers(v *net.Buffers) (int64, error) {
	if c.tls != nil {
		return c.tls.write(v)
	}
	if len(*v) != 1 {
		return v.WriteTo(c.socket)
	}
	n, err := c.socket.Write((*v)[0])
	(*v)[0] = (*v)[0][n:]
	return int64(n), err
}

// chunk is a part of a spilled response: bytes that were kept, followed by
// batches that are read again.
type chunk struct {
	kept     []byte
	log      partition.Ref
	from, to record.Offset
	size     int    // of the batches; 0: there are none
	sent     int    // bytes of them that are written, or in kept
	digest   uint32 // of their headers, or with ofFiles of their checksums
	ofFiles  bool
}

// spill returns the unwritten rest of o in a form that refers to none of o's
// memory.
func (o *output) spill() []chunk {
	var chunks []chunk
	var kept []byte
	for i, p := range o.unwritten() {
		if p.file != nil {
			chunks, kept, o.fileSent = spillFile(chunks, kept, p.log, p.file, o.fileSent), nil, 0
			continue
		}
		unsent := o.vector[i]
		if p.log == (partition.Ref{}) {
			kept = append(kept, unsent...)
			continue
		}
		for rest, sent := p.large, len(p.large)-len(unsent); len(rest) > 0; {
			k := firstChunk(p.log, rest)
			batches := rest[:k.size]
			rest = rest[k.size:]
			if sent >= k.size {
				sent -= k.size
				continue
			}
			k.kept, k.sent, kept, sent = kept, sent, nil, 0
			if len(chunks) == 0 {
				k.probe(batches)
			}
			chunks = append(chunks, k)
		}
	}
	return append(chunks, chunk{kept: kept})
}

// firstChunk describes the leading batches of data that one read of the log
// yields: a share group's response may leave batches out.
func firstChunk(log partition.Ref, data []byte) chunk {
	// The log may start inside the first batch, so that is found by its last offset.
	k := chunk{log: log, from: record.Batch(data).LastOffset()}
	for k.size < len(data) {
		b := record.Batch(data[k.size:])
		if k.size > 0 && (k.size+b.Size() > chunkBytes || b.BaseOffset() != k.to) {
			break
		}
		k.size, k.to = k.size+b.Size(), b.LastOffset()+1
		k.digest = crc32.Update(k.digest, crc32.IEEETable, b[:record.HeaderSize])
	}
	return k
}

// probe moves the next unsent bytes of batches to kept.
func (k *chunk) probe(batches []byte) {
	next := batches[k.sent:min(k.sent+probeBytes, k.size)]
	k.kept, k.sent = bytes.Join([][]byte{k.kept, next}, nil), k.sent+len(next)
}

// sendSpilled writes the rest of a spilled response.
func (c *conn) sendSpilled(chunks []chunk, t *transfer) error {
	for i := range chunks {
		for k := &chunks[i]; len(k.kept) > 0 || k.sent < k.size; {
			if len(k.kept) > 0 {
				if err := c.push(&net.Buffers{k.kept}, t, false); err != nil {
					return err
				}
				k.kept = nil
			} else if err := c.sendAgain(k, t); err != nil {
				return err
			}
		}
	}
	return nil
}

// sendAgain reads the batches of k and writes what the client takes of them.
func (c *conn) sendAgain(k *chunk, t *transfer) error {
	lease, began := c.server.memory.fetch.Lease(), time.Now()
	defer lease.Release()
	if !lease.Wait(2*int64(k.size), c.gone) { // buffers are rounded up
		return net.ErrClosed
	}
	buf, err := k.log.Read(k.from, k.to, k.size, record.GetBuffer(k.size))
	defer record.PutBuffer(buf)
	t.excuse(time.Since(began))
	if err == nil && (len(buf) != k.size || k.digestOf(buf) != k.digest) {
		err = errors.New("they were compacted")
	}
	if err != nil { // the frame cannot be completed; the client fetches again
		return fmt.Errorf("the client read too slowly for the records of %s at offset %d: %w", k.log.ID(), k.from, err)
	}
	v := net.Buffers{buf[k.sent:]}
	err = c.push(&v, t, true)
	k.sent = k.size - len(v[0])
	if errors.Is(err, errBlocked) {
		k.probe(buf)
		return nil
	}
	return err
}

// retained is the memory that chunks hold.
func retained(chunks []chunk) int {
	n := cap(chunks) * int(unsafe.Sizeof(chunk{}))
	for i := range chunks {
		n += cap(chunks[i].kept)
	}
	return n
}
