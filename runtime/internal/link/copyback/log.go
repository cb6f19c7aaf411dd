package copyback

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"iter"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

// Log is the partitions of one cluster. It is safe for concurrent use.
type Log interface {
	// Ends returns the end offsets that it could get, and an error unless those are all. They are
	// last stable offsets here, and high watermarks at the source.
	Ends(ctx context.Context, ids []partition.ID) (map[partition.ID]int64, error)
	// Read returns a chunk for each of from, of about so many bytes in all.
	Read(ctx context.Context, from []At, bytes int, isolation Isolation) []Chunk
}

// Source is the cluster that a link has copied from, and that now gets the records.
type Source interface {
	Log
	NewProducer(ctx context.Context) (id int64, err error)
	// Write appends one batch to each partition, and does not retry.
	Write(ctx context.Context, batches map[partition.ID]record.Batch) map[partition.ID]Ack
}

// Store keeps encoded checkpoints. It is safe for concurrent calls of Load.
type Store interface {
	// Load returns no value for a partition without a checkpoint.
	Load(id partition.ID) Stored
	// Save replaces the checkpoints that have the given versions. With an error it may have saved some.
	Save(ctx context.Context, changes map[partition.ID]Stored) error
	// Confirm brings Load up to date, and fails if another node has taken over the copy.
	Confirm(ctx context.Context) error
}

// Stored is an encoded checkpoint.
type Stored struct {
	Value   []byte
	Version int64
}

// Isolation is Kafka's isolation level.
type Isolation int8

// Committed leaves out aborted batches and markers.
const (
	Uncommitted Isolation = iota
	Committed
)

// At is an offset of a partition.
type At struct {
	ID     partition.ID
	Offset int64
}

// Chunk is the result of one read. Its first batch may begin before the offset that was asked for.
type Chunk struct {
	Batches []record.Batch
	Next    int64 // where the next read begins
	End     int64 // of the log at the time of the read
	// Sparse says that some offsets before Next have neither a record nor a marker, as after compaction.
	Sparse bool
	// Gap says that some of those were skipped, by a sluice that was recovered.
	Gap bool
	// Deleted says that there are no batches because the log starts at Next.
	Deleted bool
	Err     error
}

// upTo leaves out the batches that begin at or after an offset.
func (c Chunk) upTo(offset int64) Chunk {
	if c.Deleted || c.Next <= offset {
		return c
	}
	c.Batches = slices.DeleteFunc(c.Batches, func(b record.Batch) bool { return int64(b.BaseOffset()) >= offset })
	if c.Next = offset; len(c.Batches) > 0 {
		c.Next = max(offset, int64(c.Batches[len(c.Batches)-1].LastOffset())+1)
	}
	return c
}

// Ack answers a write.
type Ack struct {
	Offset int64
	Err    error
}

// entry is one record. Its slices are valid until the next record is read.
type entry struct {
	*record.Iterator
	batch record.Batch
}

func (e entry) offset() int64 { return int64(e.batch.BaseOffset()) + int64(e.OffsetDelta()) }

func (e entry) timestamp() int64 {
	if e.batch.LogAppendTime() {
		return e.batch.MaxTimestamp()
	}
	return e.batch.BaseTimestamp() + e.TimestampDelta()
}

// fingerprint identifies a record in both clusters.
type fingerprint struct {
	content    uint64
	timestamp  int64
	appendTime bool
}

func (e entry) fingerprint() fingerprint {
	hash := fnv.New64a()
	add := func(key, value []byte) bool {
		for _, field := range [][]byte{key, value} {
			length := int64(len(field))
			if field == nil {
				length = -1
			}
			_, _ = hash.Write(binary.AppendVarint(nil, length))
			_, _ = hash.Write(field)
		}
		return true
	}
	add(e.Key(), e.Value())
	e.Headers(add)
	return fingerprint{hash.Sum64(), e.timestamp(), e.batch.LogAppendTime()}
}

// isCopyOf compares a record of the source with a local one.
func (f fingerprint) isCopyOf(local fingerprint) bool {
	return f.content == local.content && (f.appendTime || f.timestamp == local.timestamp)
}

// eachRecord reports whether use has accepted all records of b.
func eachRecord(b record.Batch, use func(entry) bool) (all bool, err error) {
	if b.Count() == 0 {
		return true, nil
	}
	payload, pooled, err := b.Payload(record.TopicLimits)
	if err != nil {
		return false, fmt.Errorf("offset %d: %w", b.BaseOffset(), err)
	}
	if pooled {
		defer record.PutBuffer(payload)
	}
	records := record.Iterate(payload, b.Count())
	for records.Next() {
		if !use(entry{&records, b}) {
			return false, nil
		}
	}
	return records.Err() == nil, records.Err()
}

// A scan begins with a small read, since most are short.
const scanBytesMin, scanBytesMax = 32 << 10, 512 << 10

var errUnfinished = errors.New("the scan has reached its deadline")

// scan reads a range of one partition.
type scan struct {
	log       Log
	id        partition.ID
	from, to  int64
	isolation Isolation
	// follow moves to along with the log's end, until a read reaches that.
	follow bool
	// deadline, if set, ends the scan with errUnfinished. Another call continues it.
	deadline time.Time

	start                int64 // of the log, if deleted
	sparse, gap, deleted bool  // of any chunk so far
	err                  error
}

func (s *scan) batches(ctx context.Context) iter.Seq[record.Batch] {
	return func(yield func(record.Batch) bool) {
		s.err = nil
		for next, bytes := s.from, scanBytesMin; next < s.to; bytes = min(4*bytes, scanBytesMax) {
			chunk := s.log.Read(ctx, []At{{s.id, next}}, bytes, s.isolation)[0]
			if s.err = chunk.Err; s.err == nil && chunk.Next <= next {
				s.err = fmt.Errorf("read offset %d: %w", next, kerr.OffsetNotAvailable)
			}
			if s.err != nil {
				return
			}
			s.sparse = s.sparse || chunk.Sparse
			s.gap = s.gap || chunk.Gap
			if chunk.Deleted {
				s.deleted, s.start = true, chunk.Next
				s.from = s.start // which may lie inside a batch
			}
			if s.follow {
				s.to = max(s.to, chunk.End)
			}
			for _, b := range chunk.Batches {
				if int64(b.BaseOffset()) >= s.to || !yield(b) {
					return
				}
			}
			next = chunk.Next
			if next < s.to && !s.deadline.IsZero() && time.Now().After(s.deadline) {
				s.from, s.err = next, errUnfinished
				return
			}
		}
	}
}

func (s *scan) records(ctx context.Context) iter.Seq[entry] {
	return func(yield func(entry) bool) {
		for b := range s.batches(ctx) {
			var all bool
			all, s.err = eachRecord(b, func(e entry) bool { return e.offset() < s.from || e.offset() < s.to && yield(e) })
			if !all {
				return
			}
		}
	}
}

// complete reports that nothing was removed from what the scan has read.
func (s *scan) complete() bool { return !s.sparse && !s.deleted }

func (s *scan) count(ctx context.Context) (n int64) {
	for range s.records(ctx) {
		n++
	}
	return n
}

// first returns the fingerprints of up to limit records.
func (s *scan) first(ctx context.Context, limit int) (found []fingerprint) {
	for e := range s.records(ctx) {
		if found = append(found, e.fingerprint()); len(found) == limit {
			break
		}
	}
	return found
}
