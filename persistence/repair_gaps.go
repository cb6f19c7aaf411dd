package persistence

import (
	"sort"

	"github.com/sluicehq/sluice/persistence/internal/extsort"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// logRepair is what a repair knows of one log. It grows with the log's files and with its damaged
// ranges, not with its batches.
type logRepair struct {
	log     *Log
	survey  *survey
	several bool   // it has other replicas
	lastOwn uint32 // the highest of its own segments that the index names
	// gaps are the offsets that the index lacks, ascending. The last is all that follows the index.
	gaps []span
	// firstGap is the number of gaps[0] among the gaps of all logs, in the order in which they are filled.
	firstGap int
}

// gapIn returns the first gap that overlaps s.
func (m *logRepair) gapIn(s span) (i int, ok bool) {
	i = sort.Search(len(m.gaps), func(i int) bool { return m.gaps[i].next > s.first })
	return i, i < len(m.gaps) && m.gaps[i].first < s.next
}

// search offers the batches in the log's folders.
func (m *logRepair) search(p *pass, c *candidates) error {
	wanted := func(file surveyedFile) bool { _, ok := m.gapIn(file.offsets); return ok }
	return m.survey.eachBatch(p, wanted, func(f *segment.Frame) error { return m.offer(f, c) })
}

// offer makes f a candidate for the gap in which it ends, unless a compaction has replaced it.
func (m *logRepair) offer(f *segment.Frame, c *candidates) error {
	e := frameEntry(f)
	replaced := !rewrittenSegment(e.at.Segment) && m.log.gen.Load().holds(e.Base)
	if i, ok := m.gapIn(span{e.Last, e.Last + 1}); ok && !replaced {
		return c.add(m.firstGap+i, e)
	}
	return nil
}

// fillGaps indexes the candidates that fit, and returns what stays missing below end.
func (m *logRepair) fillGaps(p *pass, c *candidates, end record.Offset) (lost []span, err error) {
	index, start := reindexer{l: m.log}, m.log.Start()
	for i, gap := range m.gaps {
		at, to := gap.first, min(gap.next, end)
		err := c.take(m.firstGap+i, func(e Entry) error {
			// A copy that overlaps the batch before it is of an entry that was truncated.
			copied := logindex.Pack(e.at.Segment) || logindex.Shared(e.at.Segment)
			if e.Last < at || e.Last >= to || copied && e.Base < at && at > start {
				return nil
			}
			if e.Base > at {
				lost = append(lost, span{at, e.Base})
			}
			// It may begin before the log does, or with offsets that a compaction has dropped.
			if at > start {
				e.Base = max(e.Base, at)
			}
			at = e.Last + 1
			p.read(e.Bytes)
			return index.add(e, nil)
		})
		if err != nil {
			return nil, err
		}
		if at < to {
			lost = append(lost, span{at, to})
		}
	}
	return lost, index.finish()
}

// candidates are the batches that may fill gaps. They are sorted by gap, base offset and falling
// term, and then as they came.
type candidates struct {
	*extsort.Sorter
	count int64
}

func (c *candidates) add(gap int, e Entry) error {
	c.count++
	return c.Add(extsort.Tuple{
		int64(gap), int64(e.Base), -int64(e.Term), c.count, int64(e.Last), e.MaxTime, int64(e.Index), int64(e.Type),
		int64(e.at.Segment), e.at.Offset, int64(e.at.Bytes), int64(e.at.CRC),
	})
}

func (c *candidates) take(gap int, fn func(Entry) error) error {
	return c.Take(int64(gap), func(t extsort.Tuple) error {
		return fn(rowEntry(logindex.Row{
			Base: record.Offset(t[1]), Term: uint64(-t[2]), Last: record.Offset(t[4]), MaxTime: t[5], Index: uint64(t[6]), Type: uint8(t[7]),
			At: segment.Place{Segment: uint32(t[8]), Offset: t[9], Bytes: uint32(t[10]), CRC: uint32(t[11])},
		}))
	})
}
