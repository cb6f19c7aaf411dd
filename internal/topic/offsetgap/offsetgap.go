// Package offsetgap keeps track of the offsets of a partition that hold no records, so that lag and
// relative positions can count records. A restore, a failover, a repair and an unclean election
// leave such gaps.
package offsetgap

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"slices"

	"github.com/sluicehq/sluice/persistence/record"
)

// Gap is the offsets [From, To).
type Gap struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

func (g Gap) width() int64 { return g.To - g.From }

// Max bounds a List, which keeps the widest gaps. The copy of a compacted log has any number.
const Max = 64

// List has gaps of one partition. They ascend, and none is empty or touches another. A List may
// lack a gap, but no offset in it holds a record. It is never changed, so it may be shared.
type List []Gap

// With returns l and further gaps, which may overlap.
func (l List) With(gaps ...Gap) List {
	for _, g := range gaps {
		if g.From < g.To {
			l = l.with(g)
		}
	}
	return l
}

func (l List) with(g Gap) List {
	first := 0
	for first < len(l) && l[first].To < g.From {
		first++
	}
	end := first
	for ; end < len(l) && l[end].From <= g.To; end++ {
		g = Gap{min(g.From, l[end].From), max(g.To, l[end].To)}
	}
	l = slices.Concat(l[:first], List{g}, l[end:])
	if len(l) <= Max {
		return l
	}
	// The last one stays, as it may still grow.
	narrowest := slices.MinFunc(l[:Max], func(a, b Gap) int { return cmp.Compare(a.width(), b.width()) })
	return slices.DeleteFunc(l, func(g Gap) bool { return g == narrowest })
}

// Within returns the part of l that lies in [from, to).
func (l List) Within(from, to int64) (part List) {
	for _, g := range l {
		if clipped := (Gap{max(g.From, from), min(g.To, to)}); clipped.From < clipped.To {
			part = append(part, clipped)
		}
	}
	return part
}

// Count is the number of offsets in [from, to) that lie in no gap.
func (l List) Count(from, to int64) int64 {
	n := max(to-from, 0)
	for _, g := range l {
		n -= max(min(g.To, to)-max(g.From, from), 0)
	}
	return n
}

// Lag is Count without the offsets that a share group is done with. Those include each gap that the
// group has read across, which must not be taken off twice.
func (l List) Lag(from, to, done int64) int64 {
	done = max(done, 0) // it travels in 32 bits, which a gap can overflow
	for _, g := range l.Within(from, to) {
		if g.width() > done {
			break
		}
		done -= g.width()
	}
	return max(l.Count(from, to)-done, 0)
}

// Past returns the first offset from at on that lies in no gap.
func (l List) Past(at int64) int64 { return l.Shift(at, 0) }

// Before returns the beginning of the gap that holds at or ends there, and else at.
func (l List) Before(at int64) int64 { return l.Shift(at, -1) + 1 }

// Shift returns the offset that is n records after at, or before it if n is negative. That lies in no
// gap, but may be outside the log. at must not be negative.
func (l List) Shift(at, n int64) int64 {
	if n < 0 {
		return l.shiftBack(at, n)
	}
	for _, g := range l.Within(at, math.MaxInt64) {
		if n < g.From-at {
			break
		}
		n -= g.From - at
		at = g.To
	}
	return at + min(n, math.MaxInt64-at)
}

func (l List) shiftBack(at, n int64) int64 {
	for _, g := range slices.Backward(l.Within(0, at)) {
		if at+n >= g.To {
			break
		}
		n += at - g.To
		at = g.From
	}
	return at + n
}

const gapBytes = 16

// Append appends From and To of each gap to b, in 64 bits each.
func (l List) Append(b []byte) []byte {
	for _, g := range l {
		b = binary.BigEndian.AppendUint64(b, uint64(g.From))
		b = binary.BigEndian.AppendUint64(b, uint64(g.To))
	}
	return b
}

var errMalformed = errors.New("malformed list of offset gaps")

// Parse reads what Append wrote. Nothing in b is trusted.
func Parse(b []byte) (l List, err error) {
	if len(b)%gapBytes != 0 || len(b) > Max*gapBytes {
		return nil, errMalformed
	}
	last := int64(-1)
	for one := range slices.Chunk(b, gapBytes) {
		g := Gap{int64(binary.BigEndian.Uint64(one)), int64(binary.BigEndian.Uint64(one[8:]))}
		if g.From <= last || g.To <= g.From {
			return nil, errMalformed
		}
		l = append(l, g)
		last = g.To
	}
	return l, nil
}

// Recorded are the gaps of a topic at which a group has stood, by partition. A cluster keeps them in
// its metadata: once retention has deleted a gap, no log tells where the records before it ended.
type Recorded map[int32]List

// ParseRecorded reads the JSON of a Recorded, which may come from another cluster. What is missing
// or malformed has no gaps.
func ParseRecorded(text []byte) Recorded {
	var parsed Recorded
	if json.Unmarshal(text, &parsed) != nil {
		return Recorded{}
	}
	r := Recorded{}
	for index, gaps := range parsed {
		r.Add(index, gaps...)
	}
	return r
}

// Add reports whether gaps have changed r.
func (r Recorded) Add(partition int32, gaps ...Gap) bool {
	before := r[partition]
	after := before.With(gaps...)
	if slices.Equal(after, before) {
		return false
	}
	r[partition] = after
	return true
}

// At returns the gap that begins at, holds or ends at an offset.
func (l List) At(offset int64) (Gap, bool) {
	if i := slices.IndexFunc(l, func(g Gap) bool { return g.From <= offset && offset <= g.To }); i >= 0 {
		return l[i], true
	}
	return Gap{}, false
}

// UntrackedMin tells where to search in what was stored without a Tracker. The releases that did so
// skipped at least twice as many offsets, so a narrower stretch need not be read.
const UntrackedMin = 1 << 23

// Tracker finds the gaps of a log whose batches it is shown in order. A gap includes the transaction
// markers just before it, because that is where a consumer stands after the last record.
//
// Invariant: no offset in [RecordsEnd, Next) holds a record, and Gaps lie below Next.
type Tracker struct {
	Gaps       List  `json:"list,omitempty"`
	RecordsEnd int64 `json:"recordsEnd"`
	Next       int64 `json:"next"`
}

// Batch takes the next batch into account.
func (t *Tracker) Batch(b record.Batch) {
	t.Skip(b.BaseOffset())
	switch end := b.LastOffset() + 1; {
	case b.Blank(), b.Control() && b.ProducerID() < 0:
		t.Skip(end)
	case b.Control(), b.Count() == 0:
		t.Next = max(t.Next, int64(end))
	default:
		t.Records(end)
	}
}

// Skip notes that the offsets from Next up to end are a gap.
func (t *Tracker) Skip(end record.Offset) {
	if int64(end) > t.Next {
		t.Next = int64(end)
		t.Gaps = t.Gaps.With(Gap{t.RecordsEnd, t.Next})
	}
}

// Records notes that the offsets from Next up to end may hold records.
func (t *Tracker) Records(end record.Offset) {
	if int64(end) > t.Next {
		t.Next = int64(end)
		t.RecordsEnd = t.Next
	}
}

// Clip makes t the Tracker of a log with the offsets [start, end).
func (t *Tracker) Clip(start, end record.Offset) {
	t.Records(end)
	t.Next = int64(end)
	t.RecordsEnd = min(max(t.RecordsEnd, int64(start)), t.Next)
	t.Gaps = t.Gaps.Within(int64(start), t.Next)
}

// Prepend adds what another Tracker knows of the log's earlier offsets.
func (t *Tracker) Prepend(earlier Tracker) {
	earlier.Skip(record.Offset(t.Gaps.Past(earlier.Next))) // a gap may follow its last markers
	t.Gaps = t.Gaps.With(earlier.Gaps...)
	if t.RecordsEnd <= earlier.Next {
		t.RecordsEnd = min(t.RecordsEnd, earlier.RecordsEnd)
	}
}
