package partitionlog

import (
	"encoding/binary"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// AddBatch is Add, and also tracks the offset gaps.
func (x *Index) AddBatch(b record.Batch, now int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.add(persistence.Entry{Base: b.BaseOffset(), Last: b.LastOffset(), Bytes: len(b), MaxTime: b.MaxTimestamp()}, now)
	x.gaps.Batch(b)
}

// Gaps is what LoadGaps and AddBatch have found.
func (x *Index) Gaps() offsetgap.Tracker {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.gaps
}

// AppendGaps appends a snapshot of the gaps to b; FORMAT.md describes it.
func (x *Index) AppendGaps(b []byte) []byte {
	x.mu.Lock()
	defer x.mu.Unlock()
	from := len(b)
	b = append(b, snapshotVersion)
	b = binary.BigEndian.AppendUint64(b, uint64(x.gaps.Next))
	b = binary.BigEndian.AppendUint64(b, uint64(x.gaps.RecordsEnd))
	b = x.gaps.Gaps.Append(b)
	return checksum.Append(b, from)
}

func decodeGaps(b []byte) (t offsetgap.Tracker, ok bool) {
	if !checksum.Valid(b) {
		return t, false
	}
	r := binread.New(b[:len(b)-checksum.Size])
	version := r.Uint8()
	t.Next = int64(r.Uint64())
	t.RecordsEnd = int64(r.Uint64())
	gaps, err := offsetgap.Parse(r.Rest())
	t.Gaps = gaps
	return t, version == snapshotVersion && !r.Failed() && err == nil
}

// LoadGaps finds the gaps of a log below end. It comes before LoadTo. stored is what AppendGaps wrote
// with the index's snapshot; if it is missing or of another, the gaps are searched for.
func (x *Index) LoadGaps(l Reader, stored []byte, end record.Offset) {
	s := gapScan{log: l}
	if t, ok := decodeGaps(stored); ok && t.Next == int64(x.Next()) {
		s.Tracker = t
	} else {
		s.search(x.snapshot())
	}
	s.scanTo(end)
	s.Clip(l.Start(), record.Offset(s.Next))
	x.mu.Lock()
	defer x.mu.Unlock()
	x.gaps = s.Tracker
}

const (
	// markerBytesMax is the size of a transaction marker that compaction has dated.
	markerBytesMax = record.HeaderSize + 32
	// unreadMax bounds the markers that a scan finds before a gap.
	unreadMax = 16
	// sparseMin is the least width of an entry that is read to see where its batch begins.
	sparseMin = 1024
)

// gapScan tracks the gaps of a log by its entries, and reads only the few batches for which the entries
// do not tell. What cannot be read counts as records; the log reports its damage itself.
type gapScan struct {
	offsetgap.Tracker
	log Reader
	// unread are the entries from Next on. Each may be a marker, which matters only if a gap follows.
	unread []persistence.Entry
}

func (s *gapScan) scanTo(end record.Offset) {
	if s.Next >= int64(end) {
		return
	}
	err := s.log.Entries(record.Offset(s.Next), func(e persistence.Entry) bool {
		if e.Last < end {
			s.add(e)
		}
		return e.Last < end
	})
	s.readMarkers()
	if err != nil {
		s.Records(end)
	}
}

func (s *gapScan) add(e persistence.Entry) {
	if int64(e.Base) > s.Next+int64(len(s.unread)) {
		s.readMarkers()
		s.Skip(e.Base)
	}
	small := e.Bytes <= markerBytesMax
	sparse := int64(e.Last-e.Base) >= max(int64(e.Bytes), sparseMin) // it has the offsets of what compaction dropped
	switch {
	case sparse, small && e.MaxTime < 0:
		s.readMarkers()
		s.read(e)
	case small && e.Base == e.Last:
		if len(s.unread) == unreadMax {
			s.Records(s.unread[0].Last + 1)
			s.unread = s.unread[1:]
		}
		s.unread = append(s.unread, e)
	default:
		s.unread = s.unread[:0]
		s.Records(e.Last + 1)
	}
}

func (s *gapScan) readMarkers() {
	for _, e := range s.unread {
		s.read(e)
	}
	s.unread = s.unread[:0]
}

func (s *gapScan) read(e persistence.Entry) {
	if b, err := s.log.Read(e, nil); err == nil {
		s.Batch(b)
	}
	s.Records(e.Last + 1)
}
