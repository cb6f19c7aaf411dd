package persistence

import (
	"bytes"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/segment"
)

// surveyPacks reads the log's pack segments. A hole there may be what a stop has left; if it is
// damage, it shows as missing offsets.
func (v *survey) surveyPacks(dir string) error {
	stateNext := v.next
	take := func(f *segment.Frame) error {
		if f.Kind == segment.State {
			if st, err := decodeState(bytes.Clone(f.Meta)); err == nil && (!v.known || st.next > stateNext) {
				v.reg, v.known, v.start, stateNext = st.registration, true, max(v.start, st.start), st.next
				v.state, v.stateWrite = st.changes, v.last.Write
			}
		}
		v.takeCopy(f)
		return nil
	}
	ids, err := segment.List(packFolder(dir))
	for _, id := range ids {
		if _, err := v.surveyFile(packFolder(dir), id, take); err != nil {
			return err
		}
	}
	return err
}

// counts reports whether f, from outside the log's own segments, is a batch that no known truncation has removed.
func (v *survey) counts(f *segment.Frame) bool {
	return v.isBatch(f) && !slices.ContainsFunc(v.cuts, func(c EntryID) bool { return f.Entry >= c.Index && f.Term < c.Term })
}

// takeCopy notes a packed or shared frame, and reports whether it counts.
func (v *survey) takeCopy(f *segment.Frame) bool {
	if !v.counts(f) {
		return false
	}
	v.next = max(v.next, frameSpan(f).next)
	v.lastEntry = EntryID{max(f.Entry, v.lastEntry.Index), max(f.Term, v.lastEntry.Term)}
	return true
}

// searchShared offers every readable batch of the shared segments to its log. It returns a position
// beyond them all and beyond what w has heard of.
func (r *repair) searchShared(p *pass, logs []*logRepair, c *candidates, w testimony) (segment.Position, error) {
	byGID, segs := map[uint32]*logRepair{}, r.dir.shared.Segments
	for _, m := range logs {
		byGID[m.log.gid] = m
	}
	end, _ := r.kv.position(sharedlog.GID) // a corrupt one is replaced too
	end.Index = max(end.Index, w.shared)
	v := survey{cipher: r.dir.cipher, pass: p}
	for _, info := range segs.Segments() {
		if info.ID >= end.Segment {
			end.Segment, end.Offset = info.ID, info.Bytes
		}
		_, err := v.salvage(segs.Folder(), info.ID, func(f *segment.Frame) error {
			batch, ok := sharedlog.Batch(f)
			if m := byGID[batch.GID]; ok && m != nil && m.survey.takeCopy(&batch) {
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
