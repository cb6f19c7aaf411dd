package tierstore

import (
	"encoding/binary"
	"math"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/persistence/record"
)

// Head is the Raft state of a partition's remote tier. An entry carries all of it, so applying one
// twice is harmless. The zero Head is that of a partition that was never tiered.
type Head struct {
	// Term and Sequence order the heads of a partition.
	Term, Sequence uint32
	// Lineage is random, and in the name of each file. A log that starts over after a loss
	// gets another, and so cannot take its predecessor's files for garbage.
	Lineage  uint32
	Manifest FileID // zero: there is none
	// The tier serves the offsets [Start, End). Start may be ahead of the manifest's.
	Start, End record.Offset
	Bytes      int64 // of the manifest's batches, before compression
	// Refilling says that the partition has lost its log, and serves nobody until it has what the store has.
	Refilling bool
	// newest bounds Extent.Age of all objects, in seconds.
	newest uint32
}

const (
	// HeadBytes is the size of an encoded Head. It is below that of a batch's header,
	// which is how entries without records are recognized.
	HeadBytes = 57
	// HeadKind is the first byte of an encoded Head.
	HeadKind = 'T'
	// refillingBit encodes Refilling within Bytes.
	refillingBit = 1 << 62
)

// Empty reports that the tier serves no offset.
func (h Head) Empty() bool { return h.Start >= h.End }

// Resumes reports that h is the first Head of a log that has started over. The local log begins at its End.
func (h Head) Resumes() bool { return h.Sequence == 0 }

// After reports whether h supersedes other.
func (h Head) After(other Head) bool {
	return h.Term > other.Term || h.Term == other.Term && h.Sequence > other.Sequence
}

// OlderThan reports that all tiered records are from before a time in ms.
func (h Head) OlderThan(ms int64) bool { return h.newest < math.MaxUint32 && int64(h.newest)*1000 < ms }

// with returns h for another manifest.
func (h Head) with(id FileID, m *Manifest) Head {
	h.Manifest, h.Start, h.End, h.Bytes = id, m.Start, m.End, m.Bytes
	h.newest = uint32(min(summarize(m.extents()).Age/1000+1, math.MaxUint32))
	return h
}

// Append appends the encoding of h to b.
func (h Head) Append(b []byte) []byte {
	if h.Refilling {
		h.Bytes |= refillingBit
	}
	b = append(b, HeadKind)
	for _, v := range [...]uint32{h.Term, h.Sequence, h.Lineage, h.newest, h.Manifest.Term, h.Manifest.Nonce} {
		b = binary.BigEndian.AppendUint32(b, v)
	}
	for _, v := range [...]uint64{uint64(h.Manifest.Incarnation), uint64(h.Start), uint64(h.End), uint64(h.Bytes)} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return b
}

// IsHead reports whether b is an encoded Head.
func IsHead(b []byte) bool { return len(b) == HeadBytes && b[0] == HeadKind }

// ParseHead decodes b. It returns the zero Head unless IsHead(b).
func ParseHead(b []byte) (h Head) {
	if !IsHead(b) {
		return h
	}
	r := binread.New(b[1:])
	h.Term, h.Sequence, h.Lineage, h.newest = r.Uint32(), r.Uint32(), r.Uint32(), r.Uint32()
	h.Manifest = FileID{Term: r.Uint32(), Nonce: r.Uint32(), Incarnation: IncarnationID(r.Uint64())}
	h.Start, h.End, h.Bytes = record.Offset(r.Uint64()), record.Offset(r.Uint64()), int64(r.Uint64())
	h.Refilling, h.Bytes = h.Bytes&refillingBit != 0, h.Bytes&^refillingBit
	return h
}
