package tierstore_test

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
)

// This file follows persistence/FORMAT.md and does not use tierstore.Writer, so that it keeps
// producing the buckets of the releases that did not merge objects.

const (
	// Interval is the time that each synthetic object covers.
	Interval = 5 * time.Minute
	// YearObjects is how many Intervals a year has.
	YearObjects = 105_120

	releasedBlockBytes = 4<<20 - 4<<10
	pageObjects        = 256
	lineage, term      = 1, 1

	plainFrame, zstdFrame = 0x10, 0x11
	frameOverhead         = 5
)

// Shape describes the history of a partition.
type Shape struct {
	Objects    int
	Batches    int // in each object
	ValueBytes int // of each batch's one record
	BlockBytes int // 0: 4 MiB
}

// QuietYear is a year with one record in each Interval.
var QuietYear = Shape{Objects: YearObjects, Batches: 1, ValueBytes: 1000}

// Seed stores a history of p that ends now, without requests, and returns its log after an election.
// Blocks are neither compressed nor encrypted. They are generated when read, so they take no memory.
func (s *Store) Seed(p tierstore.Partition, shape Shape) *Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	log := &Log{Partition: p, shape: shape, value: bytes.Repeat([]byte{'v'}, shape.ValueBytes)}
	log.began = time.Now().Add(-time.Duration(shape.Objects) * Interval)
	h := history{store: s, log: log, batchBytes: len(log.Batch(0))}
	m := tierstore.Manifest{Sequence: uint32(shape.Objects + 1), Written: time.Now().UnixMilli()}
	for range shape.Objects {
		o := h.addObject(m.End)
		m.End, m.Bytes, m.Objects = o.End, m.Bytes+o.Bytes, append(m.Objects, o)
		if len(m.Objects) == pageObjects {
			page := tierstore.Extent{Span: h.span(m.Objects[0].First, m.End), Age: o.Age}
			page.ID = h.addDocument(".page", tierstore.Manifest{Objects: m.Objects})
			m.Pages, m.Objects = append(m.Pages, page), nil
		}
	}
	m.HighWatermark, m.Last = m.End, new(tierstore.IDOf(log.Batch(m.End-1)))
	head := tierstore.Head{Term: term, Sequence: m.Sequence, Lineage: lineage, End: m.End, Bytes: m.Bytes}
	head.Manifest = h.addDocument(".manifest", m)
	log.leader = tierstore.Leader{Term: term + 1, Head: withNewest(head, log.Time(m.End-1)), LocalStart: m.End, HighWatermark: m.End}
	return log
}

// withNewest sets the time of a Head, which only its encoding exposes.
func withNewest(head tierstore.Head, ms int64) tierstore.Head {
	const position = 13
	encoded := head.Append(nil)
	binary.BigEndian.PutUint32(encoded[position:], uint32(ms/1000+1))
	return tierstore.ParseHead(encoded)
}

// history writes the files of one partition, under the store's lock.
type history struct {
	store      *Store
	log        *Log
	batchBytes int
	files      uint32
}

// nextFile returns an id, and the file's name without a suffix.
func (h *history) nextFile() (tierstore.FileID, string) {
	const scatter = 2654435761 // odd, so nonces are unique, and in no order like real ones
	h.files++
	p, id := h.log.Partition, tierstore.FileID{Incarnation: Incarnation, Term: term, Nonce: h.files * scatter}
	dir := fmt.Sprintf("%s/%x/%d", Incarnation, p.TopicID, p.Index)
	if p.Backup {
		dir += tierstore.BackupSuffix
	}
	return id, fmt.Sprintf("%s/%08x-%08x-%08x", dir, lineage, id.Term, id.Nonce)
}

func (h *history) span(first, end record.Offset) tierstore.Span {
	return tierstore.Span{First: first, End: end, Bytes: int64(end-first) * int64(h.batchBytes), MaxTime: h.log.Time(end - 1)}
}

func (h *history) addDocument(suffix string, m tierstore.Manifest) tierstore.FileID {
	id, label := h.nextFile()
	packed := compression.TierZstd(nil, encode(m))
	for _, name := range []string{label + suffix, label + suffix + ".copy"} {
		h.store.create(name, bytes.NewReader(frame(bytes.Clone(packed), name, 0, zstdFrame)))
	}
	return id
}

func (h *history) addObject(first record.Offset) tierstore.Extent {
	id, label := h.nextFile()
	o := &object{log: h.log, label: label}
	span := h.span(first, first+record.Offset(h.log.shape.Batches))
	blockBatches := record.Offset(max(1, cmp.Or(h.log.shape.BlockBytes, releasedBlockBytes)/h.batchBytes))
	for from := first; from < span.End; from += blockBatches {
		b := block{Span: h.span(from, min(from+blockBatches, span.End)), At: o.footerAt, FirstTime: h.log.Time(from)}
		b.Size = b.Bytes + frameOverhead
		o.Blocks, o.footerAt = append(o.Blocks, b), b.At+b.Size
	}
	o.tail = frame(encode(o), label, o.footerAt, plainFrame)
	o.tail = append(binary.BigEndian.AppendUint64(o.tail, uint64(o.footerAt)), "SLT1"...)
	h.store.create(fmt.Sprintf("%s.%d-%d.records", label, first, span.End-1), o)
	return tierstore.Extent{Span: span, ID: id, Age: span.MaxTime, Stored: span.MaxTime, Size: o.Size(), FooterAt: o.footerAt}
}

type block struct {
	tierstore.Span
	At        int64 `json:"at"`
	Size      int64 `json:"size"`
	FirstTime int64 `json:"firstTime"`
}

// object is the content of a file of records. Its JSON is the footer.
type object struct {
	Blocks []block `json:"blocks"`

	log      *Log
	label    string
	footerAt int64
	tail     []byte // from footerAt on
}

func (o *object) Size() int64 { return o.footerAt + int64(len(o.tail)) }

// ReadAt reads a range within Size.
func (o *object) ReadAt(p []byte, at int64) (n int, err error) {
	for _, b := range o.Blocks {
		if skip := at + int64(n) - b.At; n < len(p) && skip < b.Size {
			data, _ := o.log.Read(b.First, b.End, math.MaxInt, record.GetBuffer(int(b.Size))) // it cannot fail
			n += copy(p[n:], frame(data, o.label, b.At, plainFrame)[skip:])
			record.PutBuffer(data)
		}
	}
	if n < len(p) {
		n += copy(p[n:], o.tail[at+int64(n)-o.footerAt:])
	}
	return n, nil
}

// frame appends the flags and the checksum to payload.
func frame(payload []byte, label string, at int64, flags byte) []byte {
	table := crc32.MakeTable(crc32.Castagnoli)
	place := append(binary.BigEndian.AppendUint64([]byte(label), uint64(at)), flags)
	return binary.BigEndian.AppendUint32(append(payload, flags), crc32.Update(crc32.Checksum(place, table), table, payload))
}

func encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}
