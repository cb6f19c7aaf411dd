package flumelog

import (
	"bufio"
	"bytes"
	"crypto/md5"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/internal/encoding/pb"
)

// checkpoint is a channel's state after the record with a write order id.
type checkpoint struct {
	path        string
	order       int64
	queue       []pointer
	puts, takes map[int64][]pointer // of open transactions, by their id
}

type checkpointMeta struct{ order, size, head int64 }

// The checkpoint file is big-endian int64s: a header, then a ring of pointers.
const (
	headerBytes = 1029 * 8
	orderAt     = 1 * 8
	markerAt    = 4 * 8 // not 0 while Flume writes the file
)

func readCheckpointMeta(dir string) (checkpointMeta, error) {
	path := filepath.Join(dir, "checkpoint.meta")
	data, err := readSmall(path)
	if err != nil {
		return checkpointMeta{}, err
	}
	m, _, err := pb.ParseDelimited(data)
	if err != nil || m.Uint(1) != version || !m.Has(2) || !m.Has(3) || !m.Has(4) {
		return checkpointMeta{}, damaged(path, 0, "not the metadata of a checkpoint")
	}
	return checkpointMeta{order: m.Int(2), size: int64(uint32(m.Uint(3))), head: int64(uint32(m.Uint(4)))}, nil
}

func readCheckpoint(dir string) (*checkpoint, error) {
	meta, err := readCheckpointMeta(dir)
	if err != nil {
		return nil, err
	}
	c := &checkpoint{path: filepath.Join(dir, "checkpoint"), order: meta.order}
	if c.puts, err = readInflight(filepath.Join(dir, "inflightputs")); err != nil {
		return nil, err
	}
	if c.takes, err = readInflight(filepath.Join(dir, "inflighttakes")); err != nil {
		return nil, err
	}
	f, err := openRegular(c.path)
	if errors.Is(err, fs.ErrNotExist) {
		if compressed, err := openRegular(c.path + ".snappy"); err == nil { // compressBackupCheckpoint
			defer func() { _ = compressed.Close() }() // read only
			c.path = compressed.Name()
			return c, c.readQueue(&xerialReader{from: compressed}, meta)
		}
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read only
	return c, c.readQueue(f, meta)
}

// readQueue streams the ring, whose capacity it learns only at the end: the slots before
// the head come last, as far as those after it are too few.
func (c *checkpoint) readQueue(from io.Reader, meta checkpointMeta) error {
	r := bufio.NewReaderSize(from, windowBytes)
	header := make([]byte, headerBytes)
	if n, err := io.ReadFull(r, header); err != nil {
		return damaged(c.path, int64(n), "the header is incomplete: %v", err)
	}
	switch be := binary.BigEndian; {
	case be.Uint64(header) != version:
		return damaged(c.path, 0, "not a checkpoint of format %d", version)
	case be.Uint64(header[markerAt:]) != 0:
		return damaged(c.path, markerAt, "the checkpoint is incomplete: Flume stopped while writing it")
	case int64(be.Uint64(header[orderAt:])) != meta.order:
		return damaged(c.path, orderAt, "the checkpoint does not match checkpoint.meta")
	}
	var wrapped []pointer
	used := true // the queue has no empty slot, so none after the first is needed
	for slot := int64(0); int64(len(c.queue)) < meta.size; slot++ {
		if _, err := io.ReadFull(r, header[:8]); err == io.EOF {
			break
		} else if err != nil {
			return damaged(c.path, headerBytes+slot*8, "%v", err)
		}
		p := pointer(binary.BigEndian.Uint64(header))
		if slot >= meta.head {
			if p == 0 {
				return damaged(c.path, headerBytes+slot*8, "a slot of the queue is empty")
			}
			c.queue = append(c.queue, p)
		} else if used = used && p != 0 && slot < meta.size; used {
			wrapped = append(wrapped, p)
		}
	}
	rest := meta.size - int64(len(c.queue))
	if rest > int64(len(wrapped)) {
		return damaged(c.path, headerBytes, "the queue has fewer events than the %d in checkpoint.meta", meta.size)
	}
	c.queue = append(c.queue, wrapped[:rest]...)
	return nil
}

// readInflight reads an MD5 sum and then, as int64s, each transaction's id, count and pointers.
func readInflight(path string) (map[int64][]pointer, error) {
	open := map[int64][]pointer{}
	data, err := readSmall(path)
	if err != nil || len(data) == 0 {
		return open, err
	}
	if sum := md5.Sum(data[min(md5.Size, len(data)):]); !bytes.HasPrefix(data, sum[:]) {
		return nil, damaged(path, 0, "wrong checksum")
	}
	be := binary.BigEndian
	for at := md5.Size; at+16 <= len(data); {
		txn, count := int64(be.Uint64(data[at:])), be.Uint64(data[at+8:])
		if at += 16; count > uint64(len(data)-at)/8 {
			return nil, damaged(path, int64(at-8), "a transaction is incomplete")
		}
		for range count {
			open[txn] = append(open[txn], pointer(be.Uint64(data[at:])))
			at += 8
		}
		// Flume lists them in hash order. A transaction writes to one directory, so its
		// pointers ascend.
		slices.Sort(open[txn])
	}
	return open, nil
}

// backupComplete reports whether dir has a finished copy of a checkpoint.
func backupComplete(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "backupComplete"))
	return dir != "" && err == nil
}

// xerialReader streams snappy-java's format: a header, then blocks with their lengths.
// The checkpoint of a large channel does not fit into memory.
type xerialReader struct {
	from    io.Reader
	started bool
	plain   []byte
}

const (
	xerialHeader   = 16
	xerialBlockMax = 1 << 20 // Flume's have 32 KiB
)

var errSnappy = errors.New("invalid Snappy block")

func (x *xerialReader) Read(p []byte) (int, error) {
	if !x.started {
		x.started = true
		if _, err := io.CopyN(io.Discard, x.from, xerialHeader); err != nil {
			return 0, err
		}
	}
	for len(x.plain) == 0 {
		var size uint32
		if err := binary.Read(x.from, binary.BigEndian, &size); err != nil {
			return 0, err
		}
		block := make([]byte, min(size, xerialBlockMax))
		_, err := io.ReadFull(x.from, block)
		if err != nil {
			return 0, errSnappy
		}
		if x.plain, err = compression.DecodeSnappy(nil, block, xerialBlockMax); err != nil {
			return 0, errSnappy
		}
	}
	n := copy(p, x.plain)
	x.plain = x.plain[n:]
	return n, nil
}
