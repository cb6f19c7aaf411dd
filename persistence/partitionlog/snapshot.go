package partitionlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/record"
)

// ErrSnapshot says that bytes are no snapshot of a State.
var ErrSnapshot = errors.New("invalid partition state snapshot")

const (
	snapshotVersion = 1
	snapshotForgot  = 1 // flags
	snapshotAhead   = 2

	producerBytesMin = 7 // every number takes one byte at least
	epochBytesMin    = 2
	abortedBytesMin  = 4

	producerBytesUsual = 28 // of one that sent one batch
)

// Append appends a snapshot of what is committed to b; FORMAT.md describes it.
func (s *State) Append(b []byte) []byte {
	from := len(b)
	flags := byte(0)
	if s.forgot {
		flags = snapshotForgot
	}
	if s.Ahead() {
		flags |= snapshotAhead
	}
	b = append(b, snapshotVersion, flags)
	b = binary.AppendVarint(b, int64(s.start))
	b = binary.AppendVarint(b, int64(s.next))
	b = binary.AppendUvarint(b, uint64(s.ProducerCount()))
	b = slices.Grow(b, s.ProducerCount()*producerBytesUsual)
	s.eachProducer(func(p *producer) { b = p.append(b) })
	b = binary.AppendUvarint(b, uint64(len(s.epochs)))
	for _, e := range s.epochs {
		b = binary.AppendVarint(b, int64(e.Epoch))
		b = binary.AppendVarint(b, int64(e.Start))
	}
	b = binary.AppendUvarint(b, uint64(len(s.aborted)))
	for _, a := range s.aborted {
		b = appendVarints(b, a.Producer, int64(a.First), int64(a.Last), int64(a.LastStable))
	}
	return checksum.Append(b, from)
}

func (p *producer) append(b []byte) []byte {
	b = appendVarints(b, p.id, int64(p.epoch), int64(p.coordinatorEpoch), int64(p.txnFirst), int64(p.lastMarker), p.lastTime)
	b = append(b, p.count)
	for _, r := range p.batches[:p.count] {
		b = appendVarints(b, int64(r.FirstSeq), int64(r.LastSeq), int64(r.Base), r.Time)
	}
	return b
}

// Decode reads what Append wrote. Nothing in b is trusted.
func Decode(b []byte) (*State, error) {
	if !checksum.Valid(b) {
		return nil, fmt.Errorf("%w: %d bytes, truncated or with a checksum mismatch", ErrSnapshot, len(b))
	}
	r := &reader{binread.New(b[:len(b)-4])}
	if v := r.Uint8(); v != snapshotVersion {
		return nil, fmt.Errorf("%w: version %d, want %d", ErrSnapshot, v, snapshotVersion)
	}
	s := New()
	flags := r.Uint8()
	s.forgot, s.ahead = flags&snapshotForgot != 0, flags&snapshotAhead != 0
	s.start, s.next = r.offset(), r.offset()
	var open []*producer
	for n := r.count(producerBytesMin); n > 0 && !r.Failed(); n-- {
		p := r.producer()
		if s.committed(p.id) != nil {
			r.Fail()
			break
		}
		s.add(p)
		if p.txnFirst >= 0 {
			open = append(open, p)
		}
	}
	for n := r.count(epochBytesMin); n > 0 && !r.Failed(); n-- {
		s.epochs = append(s.epochs, Epoch{int32(r.within(0, 1<<31-1)), r.offset()})
	}
	for n := r.count(abortedBytesMin); n > 0 && !r.Failed(); n-- {
		s.aborted = append(s.aborted, Aborted{r.within(0, 1<<63-1), r.offset(), r.offset(), r.offset()})
	}
	if r.Failed() || r.Len() > 0 || !s.sorted() {
		return nil, fmt.Errorf("%w: malformed content", ErrSnapshot)
	}
	slices.SortFunc(open, func(a, b *producer) int { return int(a.txnFirst - b.txnFirst) })
	for _, p := range open {
		s.open(p)
	}
	return s, nil
}

// sorted says whether the tables have the order that look-ups rely on.
func (s *State) sorted() bool {
	epochs := slices.IsSortedFunc(s.epochs, func(a, b Epoch) int {
		return min(int(a.Epoch)-int(b.Epoch), int(a.Start-b.Start))
	})
	return epochs && slices.IsSortedFunc(s.aborted, func(a, b Aborted) int { return int(a.Last - b.Last) })
}

// reader adds the types of a snapshot to binread.Reader.
type reader struct{ binread.Reader }

func (r *reader) within(low, high int64) int64 {
	v := r.Varint()
	if r.Failed() || v < low || v > high {
		r.Fail()
		return low
	}
	return v
}

func (r *reader) offset() record.Offset { return record.Offset(r.within(0, 1<<62)) }

// count reads a count of things that take at least size bytes each.
func (r *reader) count(size int) int { return r.Count(r.Uvarint(), size) }

func (r *reader) producer() *producer {
	p := &producer{
		id:               r.within(0, 1<<63-1),
		epoch:            int16(r.within(0, 1<<15-1)),
		coordinatorEpoch: int32(r.within(-1, 1<<31-1)),
		txnFirst:         record.Offset(r.within(-1, 1<<62)),
		lastMarker:       record.Offset(r.within(-1, 1<<62)),
		lastTime:         r.within(-1<<63, 1<<63-1),
	}
	count := r.Uint8()
	if count > remembered {
		r.Fail()
		return p
	}
	for ; p.count < count; p.count++ {
		p.batches[p.count] = SequenceRange{
			FirstSeq: int32(r.within(0, 1<<31-1)), LastSeq: int32(r.within(0, 1<<31-1)),
			Base: r.offset(), Time: r.within(-1<<63, 1<<63-1),
		}
	}
	return p
}
