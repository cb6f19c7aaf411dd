package persistence

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/persistence/record"
)

// examine looks for what is missing. After a clean stop the sums have said
// that every file is what it was.
func (ld *loader) examine(w testimony) error {
	var doubts []Doubt
	if _, interrupted, err := ld.kv.get(repairingKey()); err != nil {
		return err
	} else if interrupted {
		doubts = append(doubts, Doubt{What: "a repair was interrupted; run it again"})
	}
	if got := ld.committer.sequence.Load(); got < w.sequence {
		doubts = append(doubts, Doubt{What: fmt.Sprintf("transactions %d to %d are lost, with the state they wrote", got+1, w.sequence)})
		for _, l := range ld.catalogue.sortedLogs() {
			doubts = append(doubts, Doubt{Log: l.name, First: l.Next(), Next: max(l.Next(), record.Offset(w.high)), What: "possibly lost with those transactions"})
		}
	}
	if w.clean || w.starting {
		lost, err := ld.checkEnds()
		if err != nil {
			return err
		}
		doubts = append(doubts, lost...)
	}
	if !w.clean || len(doubts) > 0 {
		gaps, err := ld.kv.sequenceGaps()
		if err != nil {
			return err
		}
		doubts = append(doubts, gaps...)
		for _, l := range ld.catalogue.sortedLogs() {
			more, err := l.examine()
			if err != nil {
				return err
			}
			if several, _ := l.several(); several && ld.starting { // the node repairs these as it runs
				more = slices.DeleteFunc(more, func(d Doubt) bool { return strings.HasSuffix(d.What, segmentMissing) })
			}
			doubts = append(doubts, more...)
			if isRaft(l.gid, l.state) {
				if more, err = l.examineIndexes(); err != nil {
					return err
				}
				doubts = append(doubts, more...)
			}
		}
	}
	if len(doubts) > 0 {
		return &ErrDamaged{Dir: ld.dir.path, Doubts: doubts}
	}
	return nil
}

const segmentMissing = " is missing or truncated"

// fileSizes remembers the sizes of one log's segments; -1 for one that is missing.
type fileSizes map[uint32]int64

// reach reports whether segment id of l has at least so many bytes.
func (sizes fileSizes) reach(l *Log, id uint32, bytes int64) bool {
	if _, ok := sizes[id]; !ok {
		sizes[id] = -1
		if st, err := os.Stat(l.segsOf(id).Path(id)); err == nil {
			sizes[id] = st.Size()
		}
	}
	return sizes[id] >= bytes
}

// examine says which index values of l are missing or point to nothing. It reads no segment.
func (l *Log) examine() (doubts []Doubt, err error) {
	sizes := fileSizes{}
	err = l.pastDamage(func(from record.Offset) error {
		return l.scanValues(from, func(x indexValue, from record.Offset) error {
			for _, e := range x.Extents {
				if e.Last >= from && !sizes.reach(l, e.Segment, e.To) {
					doubts = append(doubts, Doubt{Log: l.name, First: x.Base, Next: e.Last + 1, What: l.segsOf(e.Segment).Path(e.Segment) + segmentMissing})
				}
			}
			return nil
		})
	}, func(d Doubt) { doubts = append(doubts, d) })
	return doubts, err
}

// pastDamage calls scan from the start of l, and again behind each damage that it returns.
func (l *Log) pastDamage(scan func(from record.Offset) error, damage func(Doubt)) error {
	for from := l.Start(); from < l.Next(); {
		err := scan(from)
		d, ok := errors.AsType[*ErrDamaged](err)
		if !ok {
			return err
		}
		damage(d.Doubts[0])
		from = max(from+1, d.Doubts[0].Next)
	}
	return nil
}
