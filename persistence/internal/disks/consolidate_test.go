package disks

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

const gib = 1 << 30

// setOf returns empty disks of these sizes in GiB, each on its own volume.
func setOf(sizes ...int64) *Set {
	s := New(Env{})
	for i, size := range sizes {
		if i > 0 {
			s.add(uint32(i), "").registered = true
		}
		s.all[i].size.Store(size * gib)
		s.all[i].free.Store(size * gib)
		s.all[i].device.Store(uint64(i + 1))
	}
	return s
}

// spread is how far the disks' shares of room are apart.
func spread(s *Set) float64 {
	var shares []float64
	for _, d := range s.all {
		shares = append(shares, d.candidate(false).share())
	}
	return slices.Max(shares) - slices.Min(shares)
}

func TestConsolidateOn(t *testing.T) {
	on := func(r rank, room, bytes float64) part {
		return part{candidate: candidate{rank: r, room: room * gib, capacity: 1000 * gib}, bytes: bytes * gib}
	}
	for name, c := range map[string]struct {
		parts []part
		want  int
	}{
		"copies the least":           {[]part{on(usable, 500, 1), on(usable, 490, 10)}, 1},
		"follows to an emptier disk": {[]part{on(usable, 560, 1), on(usable, 490, 10)}, 0},
		"leaves a cordoned disk":     {[]part{on(usable, 100, 1), on(avoided, 900, 10)}, 0},
		"keeps the disks even":       {[]part{on(usable, 500, 100), on(usable, 500, 100)}, -1},
		"fills no disk":              {[]part{on(usable, 1, 1), on(usable, 1, 1)}, -1},
	} {
		if got := consolidateOn(c.parts); got != c.want {
			t.Errorf("%s: part %d, want %d", name, got, c.want)
		}
	}
}

// simulatedLog has segments that are only numbers.
type simulatedLog struct {
	*Placement
	sizes          []int64 // by segment
	lastWrite      []int   // as a tick
	first          int     // of those that are kept
	written, moved int64
}

func (l *simulatedLog) write(now int, bytes int64) {
	d, last := l.Take(bytes), len(l.sizes)-1
	if last < l.first || l.DiskOf(uint32(last)) != d || l.sizes[last] > 32<<20 {
		l.sizes, l.lastWrite, last = append(l.sizes, 0), append(l.lastWrite, 0), last+1
		l.note(uint32(last), d)
	}
	l.sizes[last], l.lastWrite[last], l.written = l.sizes[last]+bytes, now, l.written+bytes
}

func (l *simulatedLog) expire(before int) {
	for ; l.first < len(l.sizes) && l.lastWrite[l.first] < before; l.first++ {
		l.DiskOf(uint32(l.first)).free.Add(l.sizes[l.first])
		l.note(uint32(l.first), nil)
	}
}

// moveOne moves a misplaced segment.
func (l *simulatedLog) moveOne() bool {
	for _, id := range l.Misplaced() {
		if to := l.Destination(id, l.sizes[id]); to != nil {
			l.DiskOf(id).free.Add(l.sizes[id])
			l.note(id, to)
			l.moved += l.sizes[id]
			return true
		}
	}
	return false
}

// consolidate reports whether it has moved a segment.
func (l *simulatedLog) consolidate() bool {
	if !l.Scattered() {
		return false
	}
	bytes, before := map[*Disk]int64{}, l.moved
	for id, d := range l.on {
		bytes[d] += l.sizes[id]
	}
	l.Consolidate(bytes, l.moveOne)
	return l.moved > before
}

func TestAFailedDiskCostsAboutItsShareAfterLastingLoad(t *testing.T) {
	tier.Slow(t)
	const retention, count = 3600, 60 // half an hour
	for name, c := range map[string]struct {
		sizes  []int64
		stalls bool // a disk is slow for 15 s of every five minutes
	}{
		"even disks":        {[]int64{20, 20, 20, 20}, false},
		"stalls":            {[]int64{20, 20, 20, 20}, true},
		"a small main disk": {[]int64{2, 25, 25, 25}, true},
	} {
		s, rnd := setOf(c.sizes...), rand.New(rand.NewPCG(1, 2))
		logs, rates := make([]*simulatedLog, count), make([]int64, count)
		for i := range logs {
			logs[i] = &simulatedLog{Placement: s.Place(uint32(i))}
		}
		for now := range 3 * retention {
			s.all[1+now/600%3].slow = c.stalls && now%600 < 30
			for i, l := range logs {
				if now%400 == 0 {
					rates[i] = rnd.Int64N(8 << 20 / int64(3+i))
				}
				l.write(now, rates[i])
				l.expire(now - retention)
			}
			s.steer()
			_ = slices.ContainsFunc(logs, (*simulatedLog).consolidate) // one segment in a tick
		}
		var parts, written, moved float64
		for _, l := range logs {
			parts, written, moved = parts+float64(len(l.DataDisks())), written+float64(l.written), moved+float64(l.moved)
		}
		t.Logf("%s: a log needs %.2f data disks, %.2f of the bytes were moved, the disks are %.2f apart", name, parts/count, moved/written, spread(s))
		if parts/count > 1.25 || moved/written > 0.3 || spread(s) > 0.15 {
			t.Errorf("%s: want at most 1.25, 0.3 and 0.15", name)
		}
	}
}
