package recovery

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/record"
)

// Examine looks for what is missing. After a clean stop the sums have said
// that every file is what it was.
func (ld *Loader) Examine(w durability.Checkpoint) error {
	var losses []health.Doubt
	if _, interrupted, err := ld.KV.Get(keys.Repairing()); err != nil {
		return err
	} else if interrupted {
		losses = append(losses, health.Doubt{What: "a repair was interrupted; run it again"})
	}
	if got := ld.KV.Sequence(); got < w.Sequence {
		losses = append(losses, health.Doubt{What: fmt.Sprintf("transactions %d to %d are lost, with the state they wrote", got+1, w.Sequence)})
		for _, l := range ld.Catalogue.Indexes() {
			losses = append(losses, health.Doubt{Log: l.Name, First: l.Next(), Next: max(l.Next(), record.Offset(w.High)), What: "possibly lost with those transactions"})
			losses = append(losses, w.Unrecorded(l.Name, l.Next())...)
		}
	}
	if w.Clean || w.Starting {
		lost, err := ld.checkEnds()
		if err != nil {
			return err
		}
		losses = append(losses, lost...)
	}
	if !w.Clean || len(losses) > 0 {
		gaps, err := ld.KV.SequenceGaps()
		if err != nil {
			return err
		}
		losses = append(losses, gaps...)
		for _, l := range ld.Catalogue.Indexes() {
			more, err := examine(l)
			if err != nil {
				return err
			}
			if several, _ := l.Several(); ld.Starting { // the node repairs these as it runs; with data disks, their Verify decides
				more = slices.DeleteFunc(more, func(d health.Doubt) bool {
					return strings.HasSuffix(d.What, SegmentMissing) && (several || !ld.Repairing && len(l.Placement.DataDisks()) > 0)
				})
			}
			losses = append(losses, more...)
			if l.IsRaft() {
				if more, err = examineIndexes(l); err != nil {
					return err
				}
				losses = append(losses, more...)
			}
		}
	}
	if len(losses) > 0 {
		return &health.ErrDamaged{Dir: ld.Dir.Path, Doubts: losses}
	}
	return nil
}

// SegmentMissing follows the path of a segment that lacks what the index refers to.
const SegmentMissing = " is missing or truncated"

// FileSizes remembers the sizes of one log's segments; -1 for one that is missing.
type FileSizes map[uint32]int64

// Reach reports whether segment id of l has at least so many bytes.
func (sizes FileSizes) Reach(l *index.Log, id uint32, bytes int64) bool {
	if _, ok := sizes[id]; !ok {
		sizes[id] = -1
		if st, err := os.Stat(l.SegsOf(id).Path(id)); err == nil {
			sizes[id] = st.Size()
		}
	}
	return sizes[id] >= bytes
}

// examine says which index values of l are missing or point to nothing. It reads no segment.
func examine(l *index.Log) (losses []health.Doubt, err error) {
	sizes := FileSizes{}
	err = PastDamage(l, func(from record.Offset) error {
		return l.ScanValues(from, func(x layout.IndexValue, from record.Offset) error {
			for _, e := range x.Extents {
				if e.Last >= from && !sizes.Reach(l, e.Segment, e.To) {
					losses = append(losses, health.Doubt{Log: l.Name, First: x.Base, Next: e.Last + 1, What: l.SegsOf(e.Segment).Path(e.Segment) + SegmentMissing})
				}
			}
			return nil
		})
	}, func(d health.Doubt) { losses = append(losses, d) })
	return losses, err
}

// PastDamage calls scan from the start of l, and again behind each damage that it returns.
func PastDamage(l *index.Log, scan func(from record.Offset) error, damage func(health.Doubt)) error {
	for from := l.Start(); from < l.Next(); {
		err := scan(from)
		d, ok := errors.AsType[*health.ErrDamaged](err)
		if !ok {
			return err
		}
		damage(d.Doubts[0])
		from = max(from+1, d.Doubts[0].Next)
	}
	return nil
}

// checkEnds compares the ends of the logs with those of the clean stop.
func (ld *Loader) checkEnds() (losses []health.Doubt, err error) {
	ends, err := ld.Dir.LastEnds()
	for _, e := range ends {
		if l := ld.Catalogue.Index(e.GID); l == nil {
			losses = append(losses, health.Doubt{Log: e.Name, Next: e.Next, What: "the log existed at the last clean shutdown, but is missing from Badger"})
		} else if l.Next() < e.Next {
			losses = append(losses, health.Doubt{Log: e.Name, First: l.Next(), Next: e.Next, What: "present at the last clean shutdown, but missing from Badger"})
		}
	}
	return losses, err
}

// errIndexes says that the indexes of a raft log have a gap.
var errIndexes = errors.New("entries are missing")

// examineIndexes looks for gaps in the indexes of a raft log.
func examineIndexes(l *index.Log) (losses []health.Doubt, err error) {
	mark, err := l.Mark()
	if err != nil {
		return nil, err
	}
	var others []layout.Entry
	err = l.Recordless(func(e layout.Entry) error {
		if e.Index > mark.Index { // others are not yet swept
			others = append(others, e)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	want := mark.EntryID
	next := func(e layout.Entry) {
		rewritten := l.Generation().Holds(e.Last) // compaction drops entries
		falls := e.Index > mark.Index && (e.Index <= want.Index || e.Term < want.Term)
		if e.Index > want.Index && !layout.Follows(want.Index, e.Index, e.Type) && !rewritten || falls {
			losses = append(losses, health.Doubt{Log: l.Name, First: e.Base, Next: e.Base, What: fmt.Sprintf("entry %d of term %d follows entry %d of term %d: %v", e.Index, e.Term, want.Index, want.Term, errIndexes)})
		}
		if e.Index > want.Index {
			want = layout.EntryID{Index: e.Index, Term: e.Term}
		}
	}
	err = l.ScanValues(l.Start(), func(x layout.IndexValue, from record.Offset) error {
		for len(others) > 0 && others[0].Index < x.FirstIndex {
			next(others[0])
			others = others[1:]
		}
		partly := x.Batches > 1 && x.Base < from // its first batches were trimmed or compacted
		if !partly {
			next(layout.Entry{Base: x.Base, Last: x.Last, Index: x.FirstIndex, Term: x.FirstTerm, Type: x.FirstType})
		}
		between := uint64(0)
		for ; len(others) > 0 && others[0].Index < x.LastIndex; others = others[1:] {
			between++
		}
		if between < x.Between && !partly && !keys.IsCompacted(x.Key) && x.FirstIndex > mark.Index {
			losses = append(losses, health.Doubt{Log: l.Name, First: x.Base, Next: x.Base, What: fmt.Sprintf("between entries %d and %d: %v", x.FirstIndex, x.LastIndex, errIndexes)})
		}
		if x.LastIndex > want.Index {
			want = layout.EntryID{Index: x.LastIndex, Term: x.LastTerm}
		}
		return nil
	})
	for _, e := range others {
		next(e)
	}
	if health.IsDamage(err) {
		err = nil // examine has said so
	}
	return losses, err
}
