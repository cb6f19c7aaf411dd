// Package topiccopy tells a reader where its position lies in a topic that a link has copied again. Such a
// topic keeps its id, but records that were written after a promotion can have other offsets, or be gone.
// The JSON is stored in mirror objects: persistence/FORMAT.md describes it.
package topiccopy

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Copy describes the log that a link has last made of a topic. It is zero for other topics.
type Copy struct {
	// Created tells the copies of a topic apart.
	Created int64 `json:"created,omitempty"`
	// Mirroring says that the link still appends.
	Mirroring bool `json:"mirroring,omitempty"`
	Origins
}

// Origins is what a mirror keeps for the readers of its earlier copies.
type Origins struct {
	// SourceEnds are the source's high watermarks when this copy began, or UnknownEnd. A first copy has none.
	SourceEnds []int64 `json:"sourceEnds,omitempty"`
	// SourceCopy is the Created of the source's own log, if a link has made that. It is set with SourceEnds.
	SourceCopy int64 `json:"sourceCopy,omitempty"`
	// Earlier are the copies that were promoted, oldest first.
	Earlier []Earlier `json:"earlier,omitempty"`
}

// UnknownEnd stands for a high watermark that the source has not told.
const UnknownEnd = math.MaxInt64

// Earlier is a deleted copy. A partition without a Shift shares no offsets with the source.
type Earlier struct {
	Created int64   `json:"created"`
	Shifts  []Shift `json:"shifts,omitempty"`
	// Rehearsal says that it was promoted only for test clients.
	Rehearsal bool `json:"rehearsal,omitempty"`
}

// Replaces reports whether c is known to be another copy than the one that was created then.
func (c Copy) Replaces(created int64) bool { return c.Created != 0 && c.Created != created }

// Again reports whether c is known to follow a copy that was deleted in its cluster, with the groups' offsets.
func (c Copy) Again() bool { return len(c.SourceEnds) > 0 }

// AgainFor is Again for a position in the copy that was created then, or with 0 in the original. One that
// lies in the source's present log has not lived through the deletion: a standby gets those at a failover.
func (c Copy) AgainFor(created int64) bool { return c.Again() && created != c.SourceCopy }

// ShiftOf returns false for a copy that was never promoted, or that another cluster has made.
func (c Copy) ShiftOf(created int64, partition int32) (s Shift, promoted bool) {
	at := slices.IndexFunc(c.Earlier, func(e Earlier) bool { return e.Created == created })
	if at >= 0 && int(partition) < len(c.Earlier[at].Shifts) {
		s = c.Earlier[at].Shifts[partition]
	}
	return s, at >= 0
}

// Await returns an error that says what to wait for, if a partition that ends at end has yet to get offset.
func (c Copy) Await(topic string, partition int32, end, offset int64) error {
	if int(partition) < len(c.SourceEnds) {
		offset = min(offset, c.SourceEnds[partition])
	}
	if !c.Mirroring || end >= offset {
		return nil
	}
	return fmt.Errorf("a link is copying topic %s again, and reading continues when partition %d has reached offset %d; see sluice link status", topic, partition, offset)
}

// A mirror object must fit into a request of 1 MiB, with shifts of its own and of earlier copies.
const (
	shiftsBytesMax = 256 << 10
	earlierMax     = 8
)

// AnchoredMax is the most partitions of a topic that gets anchors. The shifts of more would be too large.
const AnchoredMax = 4096

// Bounded returns nil for shifts that are too large to store.
func Bounded(shifts []Shift) []Shift {
	if size(shifts) > shiftsBytesMax {
		return nil
	}
	return shifts
}

// Append returns the last copies of both lists. The oldest lose their shifts first.
func Append(list []Earlier, more ...Earlier) []Earlier {
	list = slices.Clone(list)
	for _, e := range more {
		if !slices.ContainsFunc(list, func(known Earlier) bool { return known.Created == e.Created }) {
			list = append(list, e)
		}
	}
	list = list[max(0, len(list)-earlierMax):]
	for i := 0; i < len(list) && size(list) > shiftsBytesMax; i++ {
		list[i].Shifts = nil
	}
	return list
}

func size(v any) int {
	text, _ := json.Marshal(v) // it always encodes
	return len(text)
}

// Anchor identifies the last committed record before some offset. A source that goes back to a disk
// snapshot reuses offsets and leader epochs, so only a log that has this record is known to have the
// same earlier ones. The zero Anchor is in no log.
type Anchor struct {
	// End is the offset after the record.
	End int64  `json:"end,omitempty"`
	Sum uint32 `json:"sum,omitempty"`
}

// AnchorOf returns the zero Anchor for nil.
func AnchorOf(r *kgo.Record) Anchor {
	if r == nil {
		return Anchor{}
	}
	sum := crc32.ChecksumIEEE(fmt.Appendln(nil, r.Timestamp.UnixMilli(), r.ProducerID, len(r.Key)))
	return Anchor{End: r.Offset + 1, Sum: crc32.Update(crc32.Update(sum, crc32.IEEETable, r.Key), crc32.IEEETable, r.Value)}
}

// Is reports whether r, which may be nil, is the record.
func (a Anchor) Is(r *kgo.Record) bool { return r != nil && AnchorOf(r) == a }

// Shift relates the offsets of a promoted partition to those of its source, and so to those of any later copy.
type Shift struct {
	// Equal is the offset up to which both have the same records at the same offsets.
	Equal int64 `json:"equal,omitempty"`
	// The source has the records before End, in their order, before SourceEnd.
	End       int64 `json:"end,omitempty"`
	SourceEnd int64 `json:"sourceEnd,omitempty"`
	// Late of the source's offsets from LateFrom up to LateTo have records that the partition never had.
	Late     int64 `json:"late,omitempty"`
	LateFrom int64 `json:"lateFrom,omitempty"`
	LateTo   int64 `json:"lateTo,omitempty"`
	// Groups has the source's offset for some of those at which groups were.
	Groups map[int64]int64 `json:"groups,omitempty"`
	// Last is the source's last record before SourceEnd. The rest holds only in a copy that has it.
	Last Anchor `json:"last,omitzero"`
	// Reused says that the rollback has found records lost at the source, which may have reused their offsets. The rest is zero then.
	Reused bool `json:"reused,omitempty"`
}

// Unshifted is the Shift of a partition whose records from end on have not gone back.
func Unshifted(end int64) Shift { return Shift{Equal: end, End: end, SourceEnd: end} }

// Bounds returns between which of the source's offsets a position lies. The copy back leaves out
// markers and aborted records, so offsets only close up, apart from late writes.
func (s Shift) Bounds(position int64) (low, high int64) {
	translated, ofGroup := s.Groups[position]
	switch {
	case position <= s.Equal:
		return position, position
	case position >= s.End:
		return s.SourceEnd, s.SourceEnd
	case ofGroup:
		return translated, translated
	}
	return max(s.Equal, s.SourceEnd-(s.End-position)-s.Late), min(s.SourceEnd, position+s.Late)
}

// Start is where a reader continues in a new copy.
type Start struct {
	Offset int64
	// It has had the records from SkipFrom up to SkipTo.
	SkipFrom, SkipTo int64
	// Repeats says that it may have had others too.
	Repeats bool
}

// StartAt returns the Start of a reader that has had the copied records before an offset of the source.
func (s Shift) StartAt(offset int64, exact bool) Start {
	if s.Late == 0 || offset <= s.LateFrom {
		return Start{Offset: offset, Repeats: !exact}
	}
	start := Start{Offset: s.LateFrom, Repeats: !exact || s.LateTo-s.LateFrom > s.Late}
	if offset > s.LateTo {
		start.SkipFrom, start.SkipTo = s.LateTo, offset
	}
	return start
}
