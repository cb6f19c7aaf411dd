package flumelog

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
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

// replay applies the records after a checkpoint to it.
//
// Flume merges all logs by write order id. A transaction stays in one directory, where ids of
// logs ascend with time, so it is enough to read one log after the other and sort the commits.
type replay struct {
	*checkpoint
	backlog *Backlog
	commits []commit
	taken   map[uint32]*slotSet // by log
}

// commit is a committed transaction of puts.
type commit struct {
	order int64
	puts  []pointer
}

// scan applies the records of l from offset on, and reports each offset that it reaches.
func (r *replay) scan(ctx context.Context, l *logFile, offset int64, reached func(int64)) error {
	defer l.close()
	end, err := l.dataEnd()
	if err != nil {
		return r.backlog.tolerate(err)
	}
	if offset > l.size {
		return r.backlog.tolerate(damaged(l.path, l.size, "the log is truncated: it had %d bytes at the last checkpoint", offset))
	}
	searching := false // for the next record after damage
	for n := 0; offset < end; n++ {
		if n%reportEvery == 0 {
			if reached(offset); ctx.Err() != nil {
				return ctx.Err()
			}
		}
		if searching {
			if op, err := l.read(offset, 1); err != nil {
				return nil // it is reported as damaged already
			} else if op[0] != opRecord {
				offset++
				continue
			}
		}
		h, err := l.readHead(offset)
		if err == nil {
			err = r.apply(l, h)
		}
		switch {
		case err == nil:
			offset, searching = h.end, false
		case searching:
			offset++
		case max(h.end, offset+headBytes) > end:
			// Only fill follows, so this write did not finish and was never acknowledged.
			r.backlog.note("%s ends with an incomplete record at offset %d, which Flume had not committed", l.path, offset)
			return nil
		default:
			if err := r.backlog.tolerate(err); err != nil {
				return err
			}
			offset, searching = offset+1, true
		}
	}
	return nil
}

func (r *replay) apply(l *logFile, h head) error {
	if h.noop || h.order <= r.order {
		return nil
	}
	if h.kind == typePut { // its body is read only if it is still in the channel
		r.puts[h.txn] = append(r.puts[h.txn], pointerTo(l.id, h.offset))
		return nil
	}
	m, err := l.readBody(h)
	if err != nil {
		return err
	}
	switch {
	case h.kind == typeTake:
		r.takes[h.txn] = append(r.takes[h.txn], pointerTo(uint32(m.Uint(1)), int64(m.Uint(2))))
		return nil
	case h.kind == typeCommit && m.Uint(1) == typePut:
		r.commits = append(r.commits, commit{h.order, r.puts[h.txn]})
	case h.kind == typeCommit:
		for _, p := range r.takes[h.txn] {
			r.take(p)
		}
	}
	delete(r.puts, h.txn)
	delete(r.takes, h.txn)
	return nil
}

// take notes that p is delivered. Its log may be deleted already.
func (r *replay) take(p pointer) {
	if l := r.backlog.logs[p.log()]; l != nil && p.offset() < l.size {
		if r.taken[l.id] == nil {
			r.taken[l.id] = new(slotSet)
		}
		r.taken[l.id].add(p.slot())
	}
}

// result is the queue: first the events that sinks held at the checkpoint, then its
// queue, then the later commits; all without what was delivered since.
func (r *replay) result(held []pointer) []pointer {
	queue := slices.Insert(r.queue, 0, held...)
	slices.SortStableFunc(r.commits, func(a, b commit) int { return cmp.Compare(a.order, b.order) })
	for i, c := range r.commits {
		queue, r.commits[i].puts = append(queue, c.puts...), nil
	}
	return slices.DeleteFunc(queue, func(p pointer) bool {
		taken := r.taken[p.log()]
		return taken != nil && taken.has(p.slot())
	})
}

// held returns the events of the takes that were open at the checkpoint, in the order in
// which they were put. The checkpoint does not keep their order.
func (r *replay) held() (held []pointer) {
	order := map[pointer]int64{}
	for _, pointers := range r.takes {
		for _, p := range pointers {
			held = append(held, p)
			if l := r.backlog.use(p.log()); l != nil {
				h, _ := l.readHead(p.offset()) // Each reports damage
				order[p] = h.order
			}
		}
	}
	slices.SortFunc(held, func(a, b pointer) int { return cmp.Or(cmp.Compare(order[a], order[b]), cmp.Compare(a, b)) })
	return slices.Compact(held)
}
