package copyback

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

const (
	// A checkpoint keeps pointsKept points, and up to pointsMax with those at which groups are.
	pointsKept, pointsMax = 12, 64
	noProducer            = -1
)

// point says that the copies of the records before the offset Local end at the offset Source.
type point struct {
	Local  int64 `json:"l"`
	Source int64 `json:"s"`
	// Mixed says that counting local records since the previous point tells nothing of the source. It
	// has others too, or they were read after a compaction, which differs from replica to replica.
	Mixed bool `json:"m,omitempty"`
}

func comparePoints(a, b point) int {
	return cmp.Or(cmp.Compare(a.Local, b.Local), cmp.Compare(a.Source, b.Source))
}

// linear reports whether every offset between two points was copied, and nothing else written.
func linear(a, b point) bool { return !b.Mixed && b.Local-a.Local == b.Source-a.Source }

func (p point) plus(n int64) point { return point{Local: p.Local + n, Source: p.Source + n} }

// Range is Count of the offsets from From up to To.
type Range struct {
	From  int64 `json:"from"`
	To    int64 `json:"to"`
	Count int64 `json:"count"`
}

func (r *Range) add(from, to, count int64) {
	if r.Count == 0 {
		r.From = from
	}
	r.To = to
	r.Count += count
}

// checkpoint is the stored state of one partition's copy.
//
// Invariant: a batch is sent only if the stored checkpoint tells from the source's end offset
// alone where the copy goes on. So it either ends at a Planned point, or is linear. Within an
// epoch a sequence number always stands for the same record.
type checkpoint struct {
	// Generation is this cluster's. After a restore the invariant does not hold.
	Generation string `json:"generation,omitempty"`
	Producer   int64  `json:"producer"`
	Epoch      int16  `json:"epoch,omitempty"`
	Base       int64  `json:"base"` // the source's offset of sequence number 0
	// Points ascend from the promotion, before which offsets are equal, to the copy's position.
	Points []point `json:"points"`
	// Planned follow them, and may or may not have been reached.
	Planned []point `json:"planned,omitempty"`
	// Volatile says that reading the log again may not give the batches that were planned.
	Volatile bool `json:"volatile,omitempty"`
	// Suspect says that tombstones may have been missed, and the keys are not compared yet.
	Suspect bool `json:"suspect,omitempty"`
	// Expired says that the comparison has left keys at the source that are older than the local log.
	Expired bool `json:"expired,omitempty"`
	// Blocked says that another producer's record was seen at the position.
	Blocked bool  `json:"blocked,omitempty"`
	Late    Range `json:"late,omitzero"` // at the source: other producers' records that were accepted
	Lost    Range `json:"lost,omitzero"` // here: deleted before they were copied
}

func (c *checkpoint) position() point { return c.Points[len(c.Points)-1] }

// sequence is that of the record that belongs at an offset of the source.
func (c *checkpoint) sequence(offset int64) int32 { return int32((offset - c.Base) & math.MaxInt32) }

// bumpEpoch drops the plan. Once the new epoch has written, the source refuses batches of the old plan.
func (c *checkpoint) bumpEpoch() {
	if c.Epoch++; c.Epoch == math.MaxInt16 || c.Producer == noProducer {
		c.Producer, c.Epoch = noProducer, 0
	}
	c.Base = c.position().Source
	c.Planned = nil
}

// plan takes the ends of the next batches, and reports whether it must be stored before they are
// sent. contested says that an earlier copier's batch may still arrive.
func (c *checkpoint) plan(ends []point, volatile, contested bool) (changed bool) {
	common := min(len(ends), len(c.Planned))
	conflict := volatile && contested
	if common > 0 {
		conflict = (volatile || c.Volatile) && !slices.Equal(ends[:common], c.Planned[:common])
	}
	if conflict {
		c.bumpEpoch()
	}
	if !volatile && len(c.Planned) == 0 && linear(c.position(), ends[len(ends)-1]) {
		return conflict
	}
	before := len(c.Planned)
	c.Volatile = volatile || c.Volatile && before > 0
	c.Planned = slices.Concat(c.Planned, ends)
	slices.SortFunc(c.Planned, comparePoints)
	c.Planned = slices.Compact(c.Planned)
	return len(c.Planned) > before
}

// pointAt returns where the copy is once it has written up to an offset of the source.
func (c *checkpoint) pointAt(offset int64) point {
	last := c.position()
	for _, p := range c.Planned {
		if p.Source <= offset {
			last = p
		}
	}
	return last.plus(offset - last.Source)
}

// advance notes that the copy has written up to an offset of the source.
func (c *checkpoint) advance(offset int64) {
	for len(c.Planned) > 0 && c.Planned[0].Source <= offset {
		c.moveTo(c.Planned[0])
		c.Planned = c.Planned[1:]
	}
	c.moveTo(c.pointAt(offset))
}

func (c *checkpoint) moveTo(p point) {
	switch n := len(c.Points); {
	case comparePoints(p, c.position()) == 0:
	case n > 1 && linear(c.Points[n-2], c.Points[n-1]) && linear(c.Points[n-1], p):
		c.Points[n-1] = p
	default:
		c.Points = append(c.Points, p)
	}
}

// rewind goes back to the last known position within logs that have become shorter.
func (c *checkpoint) rewind(localEnd, sourceEnd int64) {
	beyond := slices.IndexFunc(c.Points, func(p point) bool { return p.Local > localEnd || p.Source > sourceEnd })
	if beyond < 0 {
		return
	}
	var last point
	if beyond > 0 {
		last = c.Points[beyond-1]
	}
	exact := linear(last, c.Points[beyond])
	if c.Points = c.Points[:beyond]; exact {
		c.Points = append(c.Points, last.plus(min(localEnd-last.Local, sourceEnd-last.Source)))
	} else if beyond == 0 { // the source began with a gap
		c.Points = []point{{}}
	}
}

// floor returns the index of the last point at or before a local offset, or -1.
func (c *checkpoint) floor(offset int64) int {
	return sort.Search(len(c.Points), func(i int) bool { return c.Points[i].Local > offset }) - 1
}

// prune bounds the points. It keeps recent ones denser, and those before the offsets of groups.
// Dropping one only makes a translation read more records.
func (c *checkpoint) prune(groups []int64) {
	pinned := map[int64]bool{}
	for _, offset := range groups {
		if i := c.floor(offset); i >= 0 && len(pinned) < pointsMax-pointsKept {
			pinned[c.Points[i].Local] = true
		}
	}
	for len(c.Points) > pointsKept+len(pinned) {
		cheapest, least := 1, math.Inf(1)
		for i := 1; i < len(c.Points)-1; i++ {
			before, p, after := c.Points[i-1], c.Points[i], c.Points[i+1]
			cost := float64(after.Source-before.Source) / float64(c.position().Source-before.Source+1)
			if cost < least && (!pinned[p.Local] || after.Local == p.Local) {
				cheapest, least = i, cost
			}
		}
		if c.Points[cheapest].Mixed {
			c.Points[cheapest+1].Mixed = true
		}
		c.Points = slices.Delete(c.Points, cheapest, cheapest+1)
	}
}
