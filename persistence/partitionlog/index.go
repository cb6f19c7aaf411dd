package partitionlog

import (
	"cmp"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Reader is what a look-up wants of a *persistence.Log.
type Reader interface {
	Start() record.Offset
	Entries(from record.Offset, fn func(persistence.Entry) bool) error
	Read(e persistence.Entry, buf []byte) ([]byte, error)
}

// Index says roughly where in a log which times and how many bytes lie: one
// line for up to 4 MiB or 8,192 batches. It is in memory, and small: a log of 100 GiB
// has 25,000 lines. It may be asked by anyone at any time.
//
// The partition adds every entry when it commits, and trims it with the log.
// Its lines may promise more than the log holds, after a trim or a compaction;
// they never promise less, so whoever looks finds out by reading.
// Each field names its kinds in actors/partition/inventory.go, or "-" if no recovery needs it.
type Index struct {
	mu    sync.Mutex    `state:"-"`
	lines []line        `state:"times"`
	start record.Offset `state:"times"`
	bytes int64         `state:"times"`
	rough bool          `state:"times"` // a trim has cut the first line
	// oldest is the batch at which Retain stopped last; zero: it is not known.
	oldest oldest `state:"-"`
	// split is the line in which Retain stopped last, and what it would keep of it. A Trim to
	// there is exact without reading the rest of the line.
	split struct{ whole, rest line } `state:"-"`

	aging     Aging             `state:"-"`
	lineBegan int64             `state:"-"` // when the last line got its first batch; 0 after a restart
	replayed  replay            `state:"-"`
	segments  kafkaSegments     `state:"segments"`
	gaps      offsetgap.Tracker `state:"gaps"`
}

// line tells of the batches in [base, next).
type line struct {
	base, next record.Offset
	count      int
	bytes      int64
	maxTime    int64 // of a record; -1: none has a time
	added      int64 // when the newest batch was added, ms since the epoch
}

const (
	// A line takes lineBatches, and up to lineBatchesMax while it has less than 1/lineShare of the log.
	lineBatches    = 512
	lineBatchesMax = 8192
	lineShare      = 32
	lineBytes      = 4 << 20
)

// NewIndex is the index of an empty log.
func NewIndex() *Index { return &Index{} }

// Add notes a batch at the end of the log. now is in ms since the epoch: the
// age of records that carry no time.
func (x *Index) Add(e persistence.Entry, now int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.add(e, now)
}

func (x *Index) add(e persistence.Entry, now int64) {
	n := len(x.lines)
	if n == 0 || !x.fits(&x.lines[n-1], e.Bytes) || x.lineAged(now) {
		x.lineBegan = now
		x.lines = append(x.lines, line{base: e.Base, maxTime: -1})
		n++
	}
	l := &x.lines[n-1]
	l.next, l.count, l.bytes = e.Last+1, l.count+1, l.bytes+int64(e.Bytes)
	l.maxTime, l.added = max(l.maxTime, e.MaxTime), now
	x.bytes += int64(e.Bytes)
	x.segments.add(x.aging, kafkaSegment{e.Last + 1, e.MaxTime, now}, int64(e.Bytes))
}

// fits reports whether l has room for a batch.
func (x *Index) fits(l *line, bytes int) bool {
	if l.bytes+int64(bytes) > lineBytes {
		return false
	}
	return l.count < lineBatches || l.count < lineBatchesMax && l.bytes < x.bytes/lineShare
}

// Next is one past the last record that the index knows.
func (x *Index) Next() record.Offset {
	x.mu.Lock()
	defer x.mu.Unlock()
	if n := len(x.lines); n > 0 {
		return x.lines[n-1].next
	}
	return x.start
}

// Load adds the entries of a log from Next on: all of them after a restart. now
// is in ms since the epoch.
func (x *Index) Load(l Reader, now int64) error { return x.LoadTo(l, 1<<62, now) }

// LoadTo is Load for the entries that end below or at end.
func (x *Index) LoadTo(l Reader, end record.Offset, now int64) error {
	return l.Entries(x.Next(), func(e persistence.Entry) bool {
		if e.Last >= end {
			return false
		}
		x.Add(e, now)
		return true
	})
}

// Trim forgets what lies below start. Of the line that start falls into it
// takes a share; the next Retain makes that exact.
func (x *Index) Trim(start record.Offset) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.start = max(x.start, start)
	x.gaps.Clip(start, max(start, record.Offset(x.gaps.Next)))
	n := 0
	for n < len(x.lines) && x.lines[n].next <= start {
		x.bytes -= x.lines[n].bytes
		n++
	}
	x.lines = slices.Delete(x.lines, 0, n)
	if len(x.lines) == 0 {
		return
	}
	wasRough := x.rough && n == 0
	x.rough = false
	l := &x.lines[0]
	if l.base >= start {
		return
	}
	if !wasRough && *l == x.split.whole && start == x.split.rest.base {
		x.bytes -= l.bytes - x.split.rest.bytes
		*l = x.split.rest
		return
	}
	x.rough = true
	gone := int64(float64(l.bytes) * float64(start-l.base) / float64(l.next-l.base))
	l.base, l.bytes = start, l.bytes-gone
	x.bytes -= gone
}

// Recount reads the entries of [from, to) again, after a compaction has
// rewritten them.
func (x *Index) Recount(l Reader, from, to record.Offset) error {
	var fresh []line
	for _, old := range x.snapshot() {
		if old.next > from && old.base < to {
			fresh = append(fresh, line{base: old.base, next: old.next, maxTime: -1, added: old.added})
		}
	}
	if err := countInto(fresh, l); err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.oldest = oldest{}
	for _, f := range fresh {
		i, found := slices.BinarySearchFunc(x.lines, f.next, func(l line, next record.Offset) int { return cmp.Compare(l.next, next) })
		if found && x.lines[i].base == f.base { // else it was trimmed or grew meanwhile
			x.bytes += f.bytes - x.lines[i].bytes
			x.lines[i] = f
		}
	}
	return nil
}

// countInto adds the batches of l to the lines that they end in, in one walk.
func countInto(lines []line, l Reader) error {
	if len(lines) == 0 {
		return nil
	}
	return l.Entries(lines[0].base, func(e persistence.Entry) bool {
		for len(lines) > 0 && e.Last >= lines[0].next {
			lines = lines[1:]
		}
		if len(lines) == 0 {
			return false
		}
		lines[0].count++
		lines[0].bytes += int64(e.Bytes)
		lines[0].maxTime = max(lines[0].maxTime, e.MaxTime)
		return true
	})
}

// above returns upper bounds for the bytes and the timestamps of the batches from an offset on.
func (x *Index) above(from record.Offset) (bytes, newest int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, l := range slices.Backward(x.lines) {
		if l.next <= from {
			break
		}
		bytes += l.bytes
		newest = max(newest, l.maxTime)
	}
	return bytes, newest
}

// exact counts the line anew that a trim has cut.
func (x *Index) exact(l Reader) error {
	x.mu.Lock()
	rough, start := x.rough && len(x.lines) > 0, x.start
	x.rough = false
	x.mu.Unlock()
	if !rough {
		return nil
	}
	return x.Recount(l, start, start+1)
}

// Size is the number of bytes of the log's batches.
func (x *Index) Size() int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.bytes
}

// Below is about how many of the bytes lie below to.
func (x *Index) Below(to record.Offset) (n int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, l := range x.lines {
		switch {
		case l.next <= to:
			n += l.bytes
		case l.base < to:
			n += int64(float64(l.bytes) * float64(to-l.base) / float64(l.next-l.base))
		default:
			return n
		}
	}
	return n
}

// snapshot is the lines as they are now.
func (x *Index) snapshot() []line {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Clone(x.lines)
}
