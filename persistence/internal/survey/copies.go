package survey

import (
	"bytes"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/segment"
)

// surveyPacks reads the log's pack segments. A hole there may be what a stop has left; if it is
// damage, it shows as missing offsets.
func (v *Log) surveyPacks(dir string) error {
	stateNext := v.Next
	take := func(f *segment.Frame) error {
		if f.Kind == segment.State {
			if st, err := layout.DecodeState(bytes.Clone(f.Meta)); err == nil && (!v.Known || st.Next > stateNext) {
				v.Reg, v.Known, v.Start, stateNext = st.Registration, true, max(v.Start, st.Start), st.Next
				v.state, v.stateWrite = st.Changes, v.Last.Write
			}
		}
		v.TakeCopy(f)
		return nil
	}
	ids, err := segment.List(datadir.PackFolder(dir))
	for _, id := range ids {
		if _, err := v.surveyFile(datadir.PackFolder(dir), id, take); err != nil {
			return err
		}
	}
	return err
}

// counts reports whether f, from outside the log's own segments, is a batch that no known truncation has removed.
func (v *Log) counts(f *segment.Frame) bool {
	return v.isBatch(f) && !slices.ContainsFunc(v.cuts, func(c layout.EntryID) bool { return f.Entry >= c.Index && f.Term < c.Term })
}

// TakeCopy notes a packed or shared frame, and reports whether it counts.
func (v *Log) TakeCopy(f *segment.Frame) bool {
	if !v.counts(f) {
		return false
	}
	v.Next = max(v.Next, layout.FrameSpan(f).Next)
	v.LastEntry = layout.EntryID{Index: max(f.Entry, v.LastEntry.Index), Term: max(f.Term, v.LastEntry.Term)}
	return true
}
