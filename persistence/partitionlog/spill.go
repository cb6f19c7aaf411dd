package partitionlog

import (
	"container/heap"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"

	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// When the keys of a pass do not fit in memory, the key hash and offset of every record are
// partitioned by hash into buckets in a temporary file. Each bucket fits in memory, or is
// partitioned again, and yields the offsets of its superseded records. These are merged while the
// log is rewritten. Offsets ascend in every stream, so nothing is sorted.

// fanOut is the most buckets of one partitioning, which goes by one byte of the hash.
const fanOut = 256

// buckets is one partitioning. A record takes three words in a stream.
type buckets struct {
	streams []*spillStream
	level   int
}

func newBuckets(f *spillFile, n, level int) buckets {
	b := buckets{make([]*spillStream, n), level}
	for i := range b.streams {
		b.streams[i] = f.newStream()
	}
	return b
}

func (b buckets) add(hash keyHash, offset record.Offset) {
	s := b.streams[int(uint8(hash[1]>>(8*b.level)))*len(b.streams)/fanOut] // offsetMap goes by hash[0]
	s.add(hash[0])
	s.add(hash[1])
	s.add(uint64(offset))
}

// eachKey reads a bucket until fn returns false, and reports whether it never did.
func eachKey(bucket *spillStream, fn func(keyHash, record.Offset) bool) bool {
	for r := bucket.reader(); r.more(); {
		if !fn(keyHash{r.next(), r.next()}, record.Offset(r.next())) {
			return false
		}
	}
	return true
}

// superseded ends the partitioning, and returns the offsets of the records whose key comes again.
// m is its working memory.
func (b buckets) superseded(m *offsetMap) *offsetMerge { return mergeOffsets(b.supersededStreams(m)) }

// supersededStreams is superseded before the merge.
func (b buckets) supersededStreams(m *offsetMap) []*spillStream {
	for _, s := range b.streams {
		s.close()
	}
	for i, s := range b.streams {
		b.streams[i] = b.supersededIn(s, m)
	}
	return b.streams
}

func (b buckets) supersededIn(bucket *spillStream, m *offsetMap) *spillStream {
	out := bucket.file.newStream()
	defer out.close()
	m.reset()
	fits := eachKey(bucket, func(hash keyHash, offset record.Offset) bool {
		m.put(hash, offset)
		return m.takes(1)
	})
	if fits {
		eachKey(bucket, func(hash keyHash, offset record.Offset) bool {
			if m.supersedes(hash, offset) {
				out.add(uint64(offset))
			}
			return true
		})
		return out
	}
	// Enough parts to fill a third of the map each, even if all keys differ.
	parts := newBuckets(bucket.file, int(min(bucket.words/int64(m.used), fanOut)), b.level+1)
	eachKey(bucket, func(hash keyHash, offset record.Offset) bool {
		parts.add(hash, offset)
		return true
	})
	for merged := parts.superseded(m); merged.Len() > 0; {
		out.add(uint64(merged.take()))
	}
	return out
}

// offsetMerge is a min-heap of streams of ascending offsets.
type offsetMerge struct{ heads []mergeHead }

type mergeHead struct {
	offset record.Offset
	rest   *spillReader
}

func mergeOffsets(streams []*spillStream) *offsetMerge {
	m := &offsetMerge{}
	for _, s := range streams {
		if r := s.reader(); r.more() {
			heap.Push(m, mergeHead{record.Offset(r.next()), r})
		}
	}
	return m
}

// take removes the lowest offset.
func (m *offsetMerge) take() record.Offset {
	first := m.heads[0]
	if first.rest.more() {
		m.heads[0].offset = record.Offset(first.rest.next())
		heap.Fix(m, 0)
	} else {
		heap.Pop(m)
	}
	return first.offset
}

// takeUpTo removes the offsets up to this one, and reports whether it was among them.
func (m *offsetMerge) takeUpTo(offset record.Offset) (found bool) {
	for len(m.heads) > 0 && m.heads[0].offset <= offset {
		found = m.take() == offset
	}
	return found
}

func (m *offsetMerge) Len() int           { return len(m.heads) }
func (m *offsetMerge) Less(i, j int) bool { return m.heads[i].offset < m.heads[j].offset }
func (m *offsetMerge) Swap(i, j int)      { m.heads[i], m.heads[j] = m.heads[j], m.heads[i] }
func (m *offsetMerge) Push(head any)      { m.heads = append(m.heads, head.(mergeHead)) }

func (m *offsetMerge) Pop() any {
	m.heads = m.heads[:len(m.heads)-1]
	return nil
}

// spillFile holds streams of 64-bit words during one pass. It has no name, so its space comes back
// when the process ends. It never holds keys, and the seeds of their hashes stay in memory.
//
// A stream is a chain of blocks: a checksum, the position of the next block, and words. After the
// first error writes do nothing and streams end early, so check err before using any result.
type spillFile struct {
	file       *os.File
	space      *persistence.Scratch
	charge     func(logcleaner.IO) error
	blockBytes int
	size       int64 // of the blocks handed out
	err        error
}

const (
	wordBytes                    = 8
	blockHeader                  = 2 * wordBytes
	blockBytesMin, blockBytesMax = 1 << 10, 32 << 10
)

// errSpill marks the failures after which a pass can go on without a spill file.
var errSpill = errors.New("temporary file for key hashes")

// openSpill creates a file of which fanOut open streams take at most memoryBytes.
func openSpill(store *persistence.Store, memoryBytes int, charge func(logcleaner.IO) error) (*spillFile, error) {
	status, err := store.Disk()
	if err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(status.Dir, ".compaction-")
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errSpill, err)
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, fmt.Errorf("%w: %w", errSpill, errors.Join(err, file.Close()))
	}
	blockBytes := min(max(memoryBytes/fanOut, blockBytesMin), blockBytesMax) / wordBytes * wordBytes
	return &spillFile{file: file, space: store.Scratch(), charge: charge, blockBytes: blockBytes}, nil
}

func (f *spillFile) close() {
	_ = f.file.Close() // its content is not needed any more
	f.space.Release()
}

func (f *spillFile) allocate() (position int64) {
	f.size += int64(f.blockBytes)
	return f.size - int64(f.blockBytes)
}

func blockSum(block []byte) uint64 { return uint64(crc32.ChecksumIEEE(block[wordBytes:])) }

func (f *spillFile) write(block []byte, position int64) error {
	binary.LittleEndian.PutUint64(block, blockSum(block))
	err := f.space.Take(int64(len(block)))
	if err == nil {
		_, err = f.file.WriteAt(block, position)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errSpill, err)
	}
	return f.charge(logcleaner.IO{SpillWritten: int64(len(block))})
}

func (f *spillFile) read(block []byte, position int64) error {
	if _, err := f.file.ReadAt(block, position); err != nil {
		return fmt.Errorf("%w: %w", errSpill, err)
	}
	if binary.LittleEndian.Uint64(block) != blockSum(block) {
		return fmt.Errorf("%w: checksum mismatch at byte %d", errSpill, position)
	}
	return f.charge(logcleaner.IO{SpillRead: int64(len(block))})
}

// spillStream is written, closed, and then read any number of times.
type spillStream struct {
	file        *spillFile
	first, last int64 // positions of blocks
	words       int64
	block       []byte // to be written at last
}

func (f *spillFile) newStream() *spillStream {
	position := f.allocate()
	return &spillStream{file: f, first: position, last: position, block: make([]byte, blockHeader, f.blockBytes)}
}

func (s *spillStream) add(word uint64) {
	if len(s.block) == cap(s.block) {
		s.flush(s.file.allocate())
	}
	s.block = binary.LittleEndian.AppendUint64(s.block, word)
	s.words++
}

func (s *spillStream) flush(next int64) {
	if s.file.err == nil && s.words > 0 {
		binary.LittleEndian.PutUint64(s.block[wordBytes:], uint64(next))
		s.file.err = s.file.write(s.block, s.last)
	}
	s.last, s.block = next, s.block[:blockHeader]
}

func (s *spillStream) close() {
	s.flush(0)
	s.block = nil
}

type spillReader struct {
	file          *spillFile
	position      int64 // of the next block
	left          int64 // words
	block, unread []byte
}

func (s *spillStream) reader() *spillReader {
	return &spillReader{file: s.file, position: s.first, left: s.words, block: make([]byte, s.file.blockBytes)}
}

func (r *spillReader) more() bool { return r.left > 0 && r.file.err == nil }

func (r *spillReader) next() uint64 {
	if len(r.unread) == 0 {
		block := r.block[:min(int64(len(r.block)), blockHeader+r.left*wordBytes)]
		if r.file.err == nil {
			r.file.err = r.file.read(block, r.position)
		}
		r.position = int64(binary.LittleEndian.Uint64(block[wordBytes:]))
		r.unread = block[blockHeader:]
	}
	word := binary.LittleEndian.Uint64(r.unread)
	r.unread = r.unread[wordBytes:]
	r.left--
	return word
}
