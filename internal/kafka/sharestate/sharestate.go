// Package sharestate describes what a share group has done with a partition. Kafka's admin API
// tells and sets only a start offset, so sluice carries the rest in a tagged field.
package sharestate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
)

const (
	// Tag holds the batches of a partition in an AlterShareGroupOffsets request, and in a
	// DescribeShareGroupOffsets response if the request's group has it too. Kafka ignores it.
	Tag = 0x5353
	// BatchesMax bounds the batches of a partition. Kafka allows up to 10,000 records in flight.
	BatchesMax = 16_384
)

// The delivery states that are stored, by Kafka's numbers.
const (
	Available    int8 = 0
	Acknowledged int8 = 2
	Archiving    int8 = 3 // its dead letter is still to be written
	Archived     int8 = 4
)

// Batch is a range of offsets with the same delivery state and count.
type Batch struct {
	First, Last int64
	State       int8
	Deliveries  int16
}

func (b Batch) complete() bool { return b.State == Acknowledged || b.State == Archived }

// State is a share group's progress in a partition. Its batches are in order, do not overlap, and
// begin at Start or later. An offset from Start on that is in no batch has not been delivered.
type State struct {
	Start   int64 // -1 if the group has not begun
	Batches []Batch
}

// Equal reports whether two states have the same start offset and batches.
func (s State) Equal(other State) bool {
	return s.Start == other.Start && slices.Equal(s.Batches, other.Batches)
}

// Complete counts the offsets from Start on that are acknowledged or archived.
func (s State) Complete() (count int64) {
	for _, b := range s.Batches {
		if b.complete() {
			count += b.Last - b.First + 1
		}
	}
	return count
}

// IsComplete reports whether an offset from Start on is acknowledged or archived.
func (s State) IsComplete(offset int64) bool {
	at := sort.Search(len(s.Batches), func(i int) bool { return s.Batches[i].Last >= offset })
	return at < len(s.Batches) && s.Batches[at].First <= offset && s.Batches[at].complete()
}

// Advanced returns the same progress with Start at the first offset that is not complete. The start
// offset that Kafka stores is behind that by the last acknowledgement.
func (s State) Advanced() State {
	for len(s.Batches) > 0 && s.Batches[0].First == s.Start && s.Batches[0].complete() {
		s = State{Start: s.Batches[0].Last + 1, Batches: s.Batches[1:]}
	}
	return s
}

// Before returns the progress in a log that ends at end.
func (s State) Before(end int64) State {
	clipped := State{Start: min(s.Start, end)}
	for _, b := range s.Batches {
		if b.First < end {
			b.Last = min(b.Last, end-1)
			clipped.Batches = append(clipped.Batches, b)
		}
	}
	return clipped
}

// Check returns an error unless s keeps the invariants of its type, and BatchesMax.
func (s State) Check() error {
	if len(s.Batches) > BatchesMax {
		return fmt.Errorf("more than %d state batches", BatchesMax)
	}
	next := s.Start
	for _, b := range s.Batches {
		if next < 0 || b.First < next || b.Last < b.First || b.Last == math.MaxInt64 {
			return fmt.Errorf("the state batch of offsets %d to %d is out of order", b.First, b.Last)
		}
		if !slices.Contains([]int8{Available, Acknowledged, Archiving, Archived}, b.State) || b.Deliveries < 0 {
			return fmt.Errorf("offset %d has delivery state %d and count %d", b.First, b.State, b.Deliveries)
		}
		next = b.Last + 1
	}
	return nil
}

// AddTo sets Tag. Each batch is four unsigned varints: its distance from the previous one or
// from Start, its length less one, its state and its delivery count.
func (s State) AddTo(tags *kmsg.Tags) {
	var encoded []byte
	next := s.Start
	for _, b := range s.Batches {
		for _, field := range []int64{b.First - next, b.Last - b.First, int64(b.State), int64(b.Deliveries)} {
			encoded = binary.AppendUvarint(encoded, uint64(field))
		}
		next = b.Last + 1
	}
	tags.Set(Tag, encoded)
}

// Tagged returns the value of Tag.
func Tagged(tags *kmsg.Tags) (encoded []byte, found bool) { return kafkatag.Find(tags, Tag) }

// Decode returns the state with a start offset and the value of Tag.
func Decode(start int64, encoded []byte) (State, error) {
	s := State{Start: start}
	for next := start; len(encoded) > 0 && len(s.Batches) <= BatchesMax; {
		var fields [4]int64
		for i, limit := range [4]uint64{math.MaxInt64, math.MaxInt64, math.MaxInt8, math.MaxInt16} {
			value, size := binary.Uvarint(encoded)
			if size <= 0 || value > limit {
				return State{}, errors.New("malformed state batches")
			}
			fields[i], encoded = int64(value), encoded[size:]
		}
		b := Batch{First: next + fields[0], State: int8(fields[2]), Deliveries: int16(fields[3])}
		b.Last = b.First + fields[1] // Check finds an overflow
		s.Batches = append(s.Batches, b)
		next = b.Last + 1
	}
	return s, s.Check()
}
