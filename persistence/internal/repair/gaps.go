package repair

import (
	"encoding/binary"
	"errors"
	"math"
	"sort"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/extsort"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/recovery"
	"github.com/sluicehq/sluice/persistence/internal/segscan"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// logRepair is what a repair knows of one log. It grows with the log's files and with its damaged
// ranges, not with its batches.
type logRepair struct {
	log     *index.Log
	scan    *segscan.Log
	several bool   // it has other replicas
	lastOwn uint32 // the highest of its own segments that the index names
	// gaps are the offsets that the index lacks, ascending. The last is all that follows the index.
	gaps []layout.Span
	// firstGap is the number of gaps[0] among the gaps of all logs, in the order in which they are filled.
	firstGap int
	// lostBatches says that some gaps could not be filled.
	lostBatches bool
}

// gapIn returns the first gap that overlaps s.
func (m *logRepair) gapIn(s layout.Span) (i int, ok bool) {
	i = sort.Search(len(m.gaps), func(i int) bool { return m.gaps[i].Next > s.First })
	return i, i < len(m.gaps) && m.gaps[i].First < s.Next
}

// search offers the batches in the log's folders.
func (m *logRepair) search(p *datadir.Pass, c *candidates) error {
	wanted := func(file segscan.File) bool { _, ok := m.gapIn(file.Offsets); return ok }
	return m.scan.EachBatch(p, wanted, func(f *segment.Frame) error { return m.offer(f, c) })
}

// offer makes f a candidate for the gap in which it ends, unless a compaction has replaced it.
func (m *logRepair) offer(f *segment.Frame, c *candidates) error {
	e := layout.FrameEntry(f)
	replaced := !index.RewrittenSegment(e.At.Segment) && m.log.Generation().Holds(e.Base)
	if i, ok := m.gapIn(layout.Span{First: e.Last, Next: e.Last + 1}); ok && !replaced {
		return c.add(m.firstGap+i, e)
	}
	return nil
}

// fillGaps indexes the candidates that fit, and returns what stays missing below end.
func (m *logRepair) fillGaps(p *datadir.Pass, c *candidates, end record.Offset) (lost []layout.Span, err error) {
	index, start := reindexer{l: m.log}, m.log.Start()
	for i, gap := range m.gaps {
		at, to := gap.First, min(gap.Next, end)
		err := c.take(m.firstGap+i, func(e layout.Entry) error {
			// A copy that overlaps the batch before it is of an entry that was truncated.
			copied := logindex.Pack(e.At.Segment) || logindex.Shared(e.At.Segment)
			if e.Last < at || e.Last >= to || copied && e.Base < at && at > start {
				return nil
			}
			if e.Base > at {
				lost = append(lost, layout.Span{First: at, Next: e.Base})
			}
			// It may begin before the log does, or with offsets that a compaction has dropped.
			if at > start {
				e.Base = max(e.Base, at)
			}
			at = e.Last + 1
			p.Read(e.Bytes)
			return index.add(e, nil)
		})
		if err != nil {
			return nil, err
		}
		if at < to {
			lost = append(lost, layout.Span{First: at, Next: to})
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

func (c *candidates) add(gap int, e layout.Entry) error {
	c.count++
	return c.Add(extsort.Tuple{
		int64(gap), int64(e.Base), -int64(e.Term), c.count, int64(e.Last), e.MaxTime, int64(e.Index), int64(e.Type),
		int64(e.At.Segment), e.At.Offset, int64(e.At.Bytes), int64(e.At.CRC),
	})
}

func (c *candidates) take(gap int, fn func(layout.Entry) error) error {
	return c.Take(int64(gap), func(t extsort.Tuple) error {
		return fn(layout.RowEntry(logindex.Row{
			Base: record.Offset(t[1]), Term: uint64(-t[2]), Last: record.Offset(t[4]), MaxTime: t[5], Index: uint64(t[6]), Type: uint8(t[7]),
			At: segment.Place{Segment: uint32(t[8]), Offset: t[9], Bytes: uint32(t[10]), CRC: uint32(t[11])},
		}))
	})
}

// searchShared offers every readable batch of the shared segments to its log. It returns a position
// beyond them all and beyond what w has heard of.
func (r *Repair) searchShared(p *datadir.Pass, logs []*logRepair, c *candidates, w durability.Checkpoint) (segment.Position, error) {
	byGID, segs := map[uint32]*logRepair{}, r.Dir.Shared.Segments
	for _, m := range logs {
		byGID[m.log.GID] = m
	}
	end, _ := r.KV.Position(sharedlog.GID) // a corrupt one is replaced too
	end.Index = max(end.Index, w.Shared)
	for _, info := range segs.Segments() {
		if info.ID >= end.Segment {
			end.Segment, end.Offset = info.ID, info.Bytes
		}
		err := segscan.EachFrameOf(r.Dir.Cipher, p, segs.Folder(), info.ID, func(f *segment.Frame) error {
			batch, ok := sharedlog.Batch(f)
			if m := byGID[batch.GID]; ok && m != nil && m.scan.TakeCopy(&batch) {
				return m.offer(&batch, c)
			}
			return nil
		})
		if err != nil {
			return end, err
		}
	}
	return end, nil
}

// findGaps drops the entries that lead nowhere, and notes what the index lacks then.
func (r *Repair) findGaps(m *logRepair, p *datadir.Pass) (err error) {
	l := m.log
	if err := r.Queue.Apply(writes.Changes{Deletes: [][]byte{keys.Cursor(l.GID)}}); err != nil {
		return err
	}
	if err := r.adoptGeneration(l, m.scan); err != nil {
		return err
	}
	if m.several, err = l.Several(); err != nil {
		return err
	}
	if err := r.markIfPossiblyLost(m); err != nil { // first: a repeated repair no longer sees the damage
		return err
	}
	at := l.Start()
	// A whole disk's batches are too many to replace one by one.
	keep := m.several && r.KeepReplicated && !r.onLostDisk[l.GID]
	err = r.dropBad(l, p, keep, func(e layout.Entry) {
		if logindex.Own(e.At.Segment) {
			m.lastOwn = max(m.lastOwn, e.At.Segment)
		}
		if e.Base > at {
			m.gaps = append(m.gaps, layout.Span{First: at, Next: e.Base})
		}
		at = max(at, e.Last+1)
	})
	m.gaps = append(m.gaps, layout.Span{First: at, Next: math.MaxInt64})
	return err
}

// dropBad deletes the entries whose batch cannot be read, and tells stays of the
// others. With keep, only an entry that is itself damaged is deleted.
func (r *Repair) dropBad(l *index.Log, p *datadir.Pass, keep bool, stays func(layout.Entry)) error {
	var good []layout.Entry // of one index value
	index := reindexer{l: l}
	kept := health.Doubt{Log: l.Name, What: "damaged batches are kept: the node replaces them from the other replicas once it runs"}
	var buf []byte
	take := func(e layout.Entry, v []byte) error {
		p.Read(e.Bytes)
		var err error
		if e.At.Segment != 0 {
			buf, err = l.SegsOf(e.At.Segment).Read(e.At, buf[:0])
		} else if !layout.Intact(v) {
			err = errors.New("checksum")
		}
		switch {
		case err == nil:
		case !keep:
			return nil
		case e.Last < l.Start():
		case kept.Next == 0:
			kept.First, kept.Next = e.Base, e.Last+1
		default:
			kept.Next = e.Last + 1
		}
		good = append(good, e)
		return nil
	}
	err := l.ScanStored(l.Generation(), 0, func(kv layout.KV, from record.Offset) error {
		if good = good[:0]; l.Expand(kv, from, take) != nil {
			good = good[:0]
		}
		for _, e := range good {
			stays(e)
		}
		if x, _ := layout.DecodeValue(kv.Key, kv.Value); len(good) > 0 && x.Batches == len(good) {
			return nil
		}
		if err := l.Placement.Verify(); err != nil { // a disk that goes away meanwhile is no damage
			return err
		}
		return index.replace(kv, func() error {
			for _, e := range good {
				if err := index.add(e, nil); err != nil {
					return err
				}
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	if kept.Next > 0 {
		r.losses = append(r.losses, kept)
	}
	return index.finish()
}

// repairIndex takes in frames that have no entry, and gives up what is still missing.
func (r *Repair) repairIndex(m *logRepair, p *datadir.Pass, c *candidates, w durability.Checkpoint) error {
	l := m.log
	end := max(l.Next(), m.scan.Next, m.gaps[len(m.gaps)-1].First)
	lost, err := m.fillGaps(p, c, end)
	if err != nil {
		return err
	}
	m.lostBatches = len(lost) > 0
	known, err := l.OffsetGaps()
	if err != nil {
		return err
	}
	if high := record.Offset(w.High); r.disks.MainIsOlder { // w is as old
		r.losses = append(r.losses, health.Doubt{Log: l.Name, First: end, Next: end, What: "what only the newer main directory had is permanently lost"})
	} else if r.behind && end < high {
		r.losses = append(r.losses, health.Doubt{Log: l.Name, First: end, Next: high, What: "permanently lost, if they were assigned"})
	} else if l.Policy().IsInterval() && durability.MachineStopped(r.Dir, w) {
		r.losses = append(r.losses, recovery.IntervalLoss(l, end, w))
	}
	if r.behind && !r.disks.MainIsOlder {
		r.losses = append(r.losses, w.Unrecorded(l.Name, end)...)
	}
	for _, gap := range lost {
		if known.Past(gap.First) >= gap.Next {
			continue
		}
		r.losses = append(r.losses, health.Doubt{Log: l.Name, First: gap.First, Next: gap.Next, What: "permanently lost"})
		sets := []layout.KV{layout.EncodeOffsetGap(l.GID, gap, layout.LostInRepair)}
		if l.IsRaft() && !m.several {
			sets = append(sets, uncheckedMark(l))
		}
		if l.Name == metadataLog && !m.several { // or the node would delete the logs of topics that it no longer knows
			sets = append(sets, layout.KV{Key: keys.Repaired(), Value: []byte{1}})
		}
		if err := r.Queue.Apply(writes.Changes{Sets: sets}); err != nil {
			return err
		}
	}
	l.SetEnd(end)
	return nil
}

// UnknownMembers is the reason why a log is unclean that was repaired as if it had no other replica.
// Its node must delete it, unless the cluster's metadata confirms that.
const UnknownMembers = "repaired: the list of its replicas is lost"

// Loss is what a log may lack although the tier's store has it.
type Loss struct {
	// MinHeadTerm is the lowest term of a tier head that cannot be outdated. With 0, none was lost.
	MinHeadTerm uint32
}

// Encode returns the value of keys.Repair.
func (l Loss) Encode() []byte {
	return binary.BigEndian.AppendUint32(nil, l.MinHeadTerm)
}

// DecodeLoss reads the value of keys.Repair, which is empty for a log that was never repaired.
func DecodeLoss(value []byte) (l Loss, err error) {
	if len(value) == 0 {
		return l, nil
	}
	r := binread.New(value)
	l.MinHeadTerm = r.Uint32()
	if r.Failed() {
		return Loss{}, errors.New("the record of the log's last repair is truncated")
	}
	return l, nil
}
