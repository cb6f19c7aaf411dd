package recovery

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Tail is what lies in the segments of a log behind its position.
type Tail struct {
	Log    *index.Log
	Pos    segment.Position
	Frames []segment.Frame // that would go on from there, without payloads
	Behind bool            // there is anything at all
	why    error           // what ended the frames

	// The log's end and last entry after the frames so far.
	end    record.Offset
	newest layout.EntryID
}

// takeShared adds the shared frames that continue t, and returns the rest.
func (t *Tail) takeShared(shared []segment.Frame) []segment.Frame {
	for ; len(shared) > 0; shared = shared[1:] {
		f := shared[0]
		if f.Entry <= t.newest.Index {
			continue
		}
		if f.Base != t.end || !layout.Follows(t.newest.Index, f.Entry, f.Type) {
			break
		}
		t.Frames, t.end, t.newest = append(t.Frames, f), f.Base+record.Offset(f.Count), layout.EntryID{Index: f.Entry, Term: f.Term}
	}
	return shared
}

// Replay takes the frames that Badger does not know as if they had just been
// appended: they may have been acknowledged. They are copied into
// a new segment first, since what was never synced may vanish after it was
// read, and so that what is not taken can never come back.
// commit makes the frames known to Badger.
func Replay(ld *Loader, q writes.Queue, w durability.Checkpoint, commit func([]*Tail) error) error {
	shared, err := ld.SharedTail(w)
	if err != nil {
		return err
	}
	tails := map[uint32]*Tail{}
	var order []*Tail
	for _, l := range ld.Catalogue.Indexes() {
		t, err := startTail(l, shared.Batches[l.GID])
		if err != nil {
			return fmt.Errorf("log %s: %w", l.Name, err)
		}
		tails[l.GID] = t
		order = append(order, t)
	}
	if err := dropUnpaired(tails, order); err != nil {
		return err
	}
	if err := copyTails(order, shared); err != nil {
		return err
	}
	if err := ld.Dir.Shared.Resume(shared); err != nil {
		return err
	}
	if err := commit(order); err != nil || shared.End.Segment == 0 {
		return err
	}
	return q.Apply(writes.Changes{Sets: layout.SharedPosition(shared.End)})
}

// SharedTail reads the shared frames that Badger may not know. With damage it returns none.
func (ld *Loader) SharedTail(w durability.Checkpoint) (*sharedlog.Tail, error) {
	pos, err := ld.KV.Position(sharedlog.GID)
	if err == nil {
		var t *sharedlog.Tail
		if t, err = ld.Dir.Shared.ReadTail(pos, w.Shared); !errors.Is(err, sharedlog.ErrDamaged) {
			return t, err
		}
	}
	losses := []health.Doubt{{What: err.Error()}}
	for _, l := range ld.Catalogue.Indexes() {
		if !l.IsRaft() {
			continue
		}
		losses = append(losses, health.Doubt{Log: l.Name, First: l.Next(), Next: max(l.Next(), record.Offset(w.High)), What: "possibly lost with those batches"})
	}
	return &sharedlog.Tail{}, &health.ErrDamaged{Dir: ld.Dir.Path, Doubts: losses}
}

// copiesAtOnce share the memory that one group takes.
const copiesAtOnce = 4

// copyTails copies several at a time: most of it is waiting for the disk. None is
// begun after one has failed: the disk may be full.
func copyTails(tails []*Tail, shared *sharedlog.Tail) error {
	var failed atomic.Bool
	return task.All(tails, copiesAtOnce, func(t *Tail) error {
		if failed.Load() {
			return nil
		}
		err := copyTail(t)
		if err != nil && t.Log.Placement.Verify() != nil {
			var rest *Tail
			if rest, err = offlineTail(t.Log, shared.Batches[t.Log.GID]); err == nil {
				*t = *rest
			}
		}
		if err != nil {
			failed.Store(true)
			return fmt.Errorf("log %s: %w", t.Log.Name, err)
		}
		return nil
	})
}

// ReadTail collects the frames behind the position of l, and puts its shared ones between them.
func ReadTail(l *index.Log, shared []segment.Frame) (*Tail, error) {
	pos, err := l.KV.Position(l.GID)
	if err != nil {
		return nil, &health.ErrDamaged{Dir: l.Dir.Path, Doubts: []health.Doubt{{Log: l.Name, What: err.Error()}}}
	}
	t := &Tail{Log: l, Pos: pos, end: l.Next(), newest: l.LastEntry()}
	sharing := len(shared) > 0
	shared = t.takeShared(shared)
	at := pos
	if pos.Segment > l.Segs.Last() {
		return nil, l.Damaged(t.end, t.end, l.Segs.Path(pos.Segment)+" is missing")
	}
	for _, info := range l.Segs.Segments() {
		if info.ID < pos.Segment {
			continue
		}
		from := at
		if info.ID != pos.Segment {
			from.Segment, from.Offset = info.ID, 0
			t.Behind = true
		}
		st, err := os.Stat(l.Segs.Path(info.ID))
		if err != nil {
			return nil, err
		}
		if st.Size() < from.Offset {
			return nil, l.Damaged(t.end, t.end, fmt.Sprintf("segment %s ends at %d, before %d", l.Segs.Path(info.ID), st.Size(), from.Offset))
		}
		t.Behind = t.Behind || st.Size() > from.Offset
		take := func(f *segment.Frame) error {
			if f.Kind == segment.State || f.Kind == segment.Footer || f.Kind == segment.Padding {
				return nil
			}
			next, last := t.end, t.newest
			if f.Cut {
				if last, next, err = t.before(f.Entry); err != nil {
					return fmt.Errorf("%w: %w", errTail, err)
				}
			}
			switch {
			case f.Kind == segment.Anew:
				return fmt.Errorf("%w: it starts an uncommitted log reset", errTail)
			case f.Cut && sharing:
				return fmt.Errorf("%w: it starts an uncommitted truncation", errTail)
			case f.GID != l.GID:
				return fmt.Errorf("%w: it belongs to log %d", errTail, f.GID)
			case f.Kind == segment.Batch && f.Term < last.Term:
				return fmt.Errorf("%w: its term is lower than the previous one", errTail)
			case f.Kind == segment.Batch && (f.Base != next || f.Count == 0 && f.Entry == 0):
				return fmt.Errorf("%w: it begins at %d, not at %d", errTail, f.Base, next)
			case f.Kind == segment.Batch && !layout.Follows(last.Index, f.Entry, f.Type) && (f.Entry != 0 || last.Index != 0):
				return fmt.Errorf("%w: it is entry %d after %d", errTail, f.Entry, last.Index)
			}
			if f.Cut {
				t.truncate(f.Entry)
			}
			if f.Kind == segment.Batch {
				t.end, t.newest = f.Base+record.Offset(f.Count), layout.EntryID{Index: f.Entry, Term: f.Term}
			}
			kept := *f
			kept.Meta, kept.Payload = bytes.Clone(f.Meta), nil
			kept.Shares = slices.Clone(f.Shares)
			t.Frames = append(t.Frames, kept)
			shared = t.takeShared(shared)
			return nil
		}
		to, why, err := segment.ScanFile(l.Segs.Folder(), from, segment.Decrypting(l.Dir.Cipher, take, func(why error) error { return why }))
		if err != nil && !errors.Is(err, errTail) && !errors.Is(err, segment.ErrFrame) {
			return nil, l.Damaged(t.end, t.end, err.Error()) // what cannot be read may have been acknowledged
		}
		if why == nil {
			why = err
		}
		at = to
		if why != nil {
			t.why = why
			break
		}
	}
	if len(shared) > 0 { // its predecessor was durable before it was written
		return nil, l.Damaged(t.end, max(t.end, shared[0].Base), "missing before a batch in a shared segment")
	}
	return t, nil
}

// before is the entry before the one with index, as t knows it, and where that
// begins.
func (t *Tail) before(index uint64) (layout.EntryID, record.Offset, error) {
	for i := len(t.Frames) - 1; i >= 0; i-- {
		if f := &t.Frames[i]; f.Kind == segment.Batch && f.Entry < index {
			return layout.EntryID{Index: f.Entry, Term: f.Term}, f.Base + record.Offset(f.Count), nil
		}
	}
	return t.Log.BeforeIndex(index)
}

// truncate drops the entries from index on, which a new leader has replaced. What else their
// writes have set stays.
func (t *Tail) truncate(index uint64) {
	for i := range t.Frames {
		if f := &t.Frames[i]; f.Kind == segment.Batch && f.Entry >= index {
			*f = segment.Frame{Kind: segment.Change, GID: f.GID, Write: f.Write, Meta: f.Meta}
		}
	}
}

var errTail = fmt.Errorf("a frame does not continue the log")

// dropUnpaired truncates every tail before the first frame of a write whose share
// in another log is missing, until nothing changes any more.
func dropUnpaired(tails map[uint32]*Tail, order []*Tail) error {
	for changed := true; changed; {
		changed = false
		for _, t := range order {
			for i := range t.Frames {
				ok, err := paired(&t.Frames[i], tails)
				if err != nil {
					return err
				}
				if !ok {
					t.why = fmt.Errorf("the frame at offset %d belongs to a write that is incomplete in another log", t.Frames[i].Base)
					t.Frames = t.Frames[:i]
					changed = true
					break
				}
			}
		}
	}
	return nil
}

func paired(f *segment.Frame, tails map[uint32]*Tail) (bool, error) {
	for _, share := range f.Shares {
		t := tails[share.GID]
		if t == nil {
			return false, nil
		}
		there := slices.ContainsFunc(t.Frames, func(o segment.Frame) bool {
			return o.Kind == segment.Batch && o.Base == share.Base
		})
		if there {
			continue
		}
		// A replay that was itself interrupted may have got that far.
		found := false
		if share.Base < t.Log.Next() {
			_, err := t.Log.Walk(share.Base, share.Base+1, t.Log.Truncations.Count(), func(e layout.Entry, _ []byte) (bool, error) {
				found = e.Base == share.Base
				return false, nil
			})
			if err != nil {
				return false, err
			}
		}
		if !found {
			return false, nil
		}
	}
	return true, nil
}

// copyTail writes the frames of t into a new segment and syncs it.
func copyTail(t *Tail) error {
	l := t.Log
	l.Segs.Continue(t.Pos, t.Behind || t.Pos.Segment == 0)
	if !t.Behind {
		return nil
	}
	l.Dir.Log.Info("replaying segment frames written after the last transaction", "log", l.Name, "taken", len(t.Frames), "end", t.why)
	if err := l.Segs.Begin(); err != nil {
		return err
	}
	for rest := t.Frames; len(rest) > 0; {
		if logindex.Shared(rest[0].At.Segment) {
			rest = rest[1:]
			continue
		}
		n, size := 0, 0
		for n < len(rest) && !logindex.Shared(rest[n].At.Segment) && size < layout.GroupBytes/copiesAtOnce && n < layout.TxnKeys/4 {
			f := &rest[n]
			if f.Kind == segment.Batch {
				p, err := l.Segs.Read(f.At, record.GetBuffer(int(f.At.Bytes)))
				if err != nil {
					return err
				}
				f.Payload = p
			}
			size += f.Size()
			n++
		}
		if err := l.Segs.Append(rest[:n]); err != nil {
			return err
		}
		for i := range rest[:n] {
			record.PutBuffer(rest[i].Payload)
			rest[i].Payload = nil
		}
		rest = rest[n:]
	}
	return l.Segs.Sync()
}
