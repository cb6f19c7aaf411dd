package partitionlog

import (
	"container/heap"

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
