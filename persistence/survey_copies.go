package persistence

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// eachPacked gives fn the frames of the log's pack segments. A hole there may be what a stop has left;
// if it is damage, it shows as missing offsets.
func (v *survey) eachPacked(dir string, fn func(*segment.Frame)) error {
	ids, err := segment.List(packFolder(dir))
	for _, id := range ids {
		if _, err := v.salvage(packFolder(dir), id, func(f *segment.Frame) error { fn(f); return nil }); err != nil {
			return err
		}
	}
	return err
}

// surveyPacks notes which offsets are packed. It keeps no frame: all logs are surveyed together.
func (v *survey) surveyPacks(dir string) error {
	stateNext := v.next
	return v.eachPacked(dir, func(f *segment.Frame) {
		if f.Kind == segment.State {
			if st, err := decodeState(bytes.Clone(f.Meta)); err == nil && (!v.known || st.next > stateNext) {
				v.reg, v.known, v.start, stateNext = st.registration, true, max(v.start, st.start), st.next
				v.states = append(v.states, indexed{write: v.last.Write, changes: st.changes, drop: st.registration.state})
			}
		}
		if !v.counts(f) {
			return
		}
		if n := len(v.packed); n == 0 || v.packed[n-1].next != f.Base {
			v.packed = append(v.packed, span{first: f.Base})
		}
		next := f.Base + record.Offset(f.Count)
		v.packed[len(v.packed)-1].next, v.next = next, max(v.next, next)
	})
}

// counts reports whether f, from outside the log's own segments, is a batch that no known truncation has removed.
func (v *survey) counts(f *segment.Frame) bool {
	return f.Kind == segment.Batch && f.GID == v.gid && f.Count > 0 && f.Base >= 0 &&
		!slices.ContainsFunc(v.cuts, func(c EntryID) bool { return f.Entry >= c.Index && f.Term < c.Term })
}

// addCopies adds the log's packed batches and its shared ones to v.batches.
func (v *survey) addCopies(dir string, shared []segment.Frame) error {
	add := func(f *segment.Frame) {
		if v.counts(f) {
			kept := *f
			kept.Meta, kept.Payload, kept.Shares = nil, nil, nil
			v.batches, v.next = append(v.batches, kept), max(v.next, f.Base+record.Offset(f.Count))
			v.lastEntry = EntryID{max(f.Entry, v.lastEntry.Index), max(f.Term, v.lastEntry.Term)}
		}
	}
	err := v.eachPacked(dir, add)
	for i := range shared {
		add(&shared[i])
	}
	slices.SortStableFunc(v.batches, func(a, b segment.Frame) int { return cmp.Or(cmp.Compare(a.Base, b.Base), cmp.Compare(b.Term, a.Term)) })
	return err
}

// salvageShared returns every readable batch of the shared segments by gid, and a position beyond
// them all and beyond what w has heard of.
func (r *repair) salvageShared(w testimony) (map[uint32][]segment.Frame, segment.Position, error) {
	batches, segs := map[uint32][]segment.Frame{}, r.dir.shared.Segments
	end, _ := r.kv.position(sharedlog.GID) // a corrupt one is replaced too
	end.Index = max(end.Index, w.shared)
	v := survey{cipher: r.dir.cipher}
	for _, info := range segs.Segments() {
		if info.ID >= end.Segment {
			end.Segment, end.Offset = info.ID, info.Bytes
		}
		_, err := v.salvage(segs.Folder(), info.ID, func(f *segment.Frame) error {
			if batch, ok := sharedlog.Batch(f); ok {
				batches[batch.GID] = append(batches[batch.GID], batch)
			}
			return nil
		})
		if err != nil {
			return nil, end, err
		}
	}
	return batches, end, nil
}
