package persistence

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// tail is what lies in the segments of a log behind its position.
type tail struct {
	log    *Log
	pos    segment.Position
	frames []segment.Frame // that would go on from there, without payloads
	behind bool            // there is anything at all
	why    error           // what ended the frames
}

// replay takes the frames that Badger does not know as if they had just been
// appended: they may have been acknowledged. They are copied into
// a new segment first, since what was never synced may vanish after it was
// read, and so that what is not taken can never come back.
func (rc *recovery) replay(w testimony) error {
	shared, err := rc.loader.sharedTail(w)
	if err != nil {
		return err
	}
	tails := map[uint32]*tail{}
	var order []*tail
	for _, l := range rc.catalogue.sortedLogs() {
		t, err := readTail(l, shared.Batches[l.gid])
		if err != nil {
			return fmt.Errorf("log %s: %w", l.name, err)
		}
		tails[l.gid] = t
		order = append(order, t)
	}
	if err := dropUnpaired(tails, order); err != nil {
		return err
	}
	if err := copyTails(order); err != nil {
		return err
	}
	if err := rc.dir.shared.Resume(shared); err != nil {
		return err
	}
	if err := rc.queue.indexTails(order); err != nil || shared.End.Segment == 0 {
		return err
	}
	return rc.queue.Do(sharedPosition(shared.End))
}

// sharedTail reads the shared frames that Badger may not know. With damage it returns none.
func (ld *loader) sharedTail(w testimony) (*sharedlog.Tail, error) {
	pos, err := ld.kv.position(sharedlog.GID)
	if err == nil {
		var t *sharedlog.Tail
		if t, err = ld.dir.shared.ReadTail(pos, w.shared); !errors.Is(err, sharedlog.ErrDamaged) {
			return t, err
		}
	}
	doubts := []Doubt{{What: err.Error()}}
	for _, l := range ld.catalogue.RaftLogs() {
		doubts = append(doubts, Doubt{Log: l.name, First: l.Next(), Next: max(l.Next(), record.Offset(w.high)), What: "possibly lost with those batches"})
	}
	return &sharedlog.Tail{}, &ErrDamaged{Dir: ld.dir.path, Doubts: doubts}
}

// copiesAtOnce share the memory that one group takes.
const copiesAtOnce = 4

// copyTails copies several at a time: most of it is waiting for the disk. None is
// begun after one has failed: the disk may be full.
func copyTails(tails []*tail) error {
	errs := make([]error, len(tails))
	slots := make(chan struct{}, copiesAtOnce)
	var wg task.Group
	var failed atomic.Bool
	for i, t := range tails {
		if slots <- struct{}{}; failed.Load() {
			break
		}
		wg.Start(func() {
			defer func() { <-slots }()
			if err := copyTail(t); err != nil {
				errs[i] = fmt.Errorf("log %s: %w", t.log.name, err)
				failed.Store(true)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// readTail collects the frames behind the position of l, and puts its shared ones between them.
func readTail(l *Log, shared []segment.Frame) (*tail, error) {
	pos, err := l.kv.position(l.gid)
	if err != nil {
		return nil, &ErrDamaged{Dir: l.dir.path, Doubts: []Doubt{{Log: l.name, What: err.Error()}}}
	}
	t := &tail{log: l, pos: pos}
	end, newest := l.handed, l.lastEntry()
	sharing := len(shared) > 0
	takeShared := func() {
		for ; len(shared) > 0; shared = shared[1:] {
			f := shared[0]
			if f.Entry <= newest.Index {
				continue
			}
			if f.Base != end || !follows(newest.Index, f.Entry, f.Type) {
				return
			}
			t.frames, end, newest = append(t.frames, f), f.Base+record.Offset(f.Count), EntryID{f.Entry, f.Term}
		}
	}
	takeShared()
	at := pos
	if pos.Segment > l.segs.Last() {
		return nil, l.damaged(end, end, l.segs.Path(pos.Segment)+" is missing")
	}
	for _, info := range l.segs.Segments() {
		if info.ID < pos.Segment {
			continue
		}
		from := at
		if info.ID != pos.Segment {
			from.Segment, from.Offset = info.ID, 0
			t.behind = true
		}
		st, err := os.Stat(l.segs.Path(info.ID))
		if err != nil {
			return nil, err
		}
		if st.Size() < from.Offset {
			return nil, l.damaged(end, end, fmt.Sprintf("segment %s ends at %d, before %d", l.segs.Path(info.ID), st.Size(), from.Offset))
		}
		t.behind = t.behind || st.Size() > from.Offset
		take := func(f *segment.Frame) error {
			if f.Kind == segment.State || f.Kind == segment.Footer || f.Kind == segment.Padding {
				return nil
			}
			next, last := end, newest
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
			case f.GID != l.gid:
				return fmt.Errorf("%w: it belongs to log %d", errTail, f.GID)
			case f.Kind == segment.Batch && f.Term < last.Term:
				return fmt.Errorf("%w: its term is lower than the previous one", errTail)
			case f.Kind == segment.Batch && (f.Base != next || f.Count == 0 && f.Entry == 0):
				return fmt.Errorf("%w: it begins at %d, not at %d", errTail, f.Base, next)
			case f.Kind == segment.Batch && !follows(last.Index, f.Entry, f.Type) && (f.Entry != 0 || last.Index != 0):
				return fmt.Errorf("%w: it is entry %d after %d", errTail, f.Entry, last.Index)
			}
			if f.Cut {
				t.cut(f.Entry)
			}
			if f.Kind == segment.Batch {
				end, newest = f.Base+record.Offset(f.Count), EntryID{f.Entry, f.Term}
			}
			kept := *f
			kept.Meta, kept.Payload = bytes.Clone(f.Meta), nil
			kept.Shares = slices.Clone(f.Shares)
			t.frames = append(t.frames, kept)
			takeShared()
			return nil
		}
		to, why, err := segment.ScanFile(l.segs.Folder(), from, segment.Decrypting(l.dir.cipher, take, func(why error) error { return why }))
		if err != nil && !errors.Is(err, errTail) && !errors.Is(err, segment.ErrFrame) {
			return nil, l.damaged(end, end, err.Error()) // what cannot be read may have been acknowledged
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
		return nil, l.damaged(end, max(end, shared[0].Base), "missing before a batch in a shared segment")
	}
	return t, nil
}

// before is the entry before the one with index, as t knows it, and where that
// begins.
func (t *tail) before(index uint64) (EntryID, record.Offset, error) {
	for i := len(t.frames) - 1; i >= 0; i-- {
		if f := &t.frames[i]; f.Kind == segment.Batch && f.Entry < index {
			return EntryID{f.Entry, f.Term}, f.Base + record.Offset(f.Count), nil
		}
	}
	return t.log.before(index)
}

// cut drops the entries from index on: they have lost. What else their writes
// have set stays.
func (t *tail) cut(index uint64) {
	for i := range t.frames {
		if f := &t.frames[i]; f.Kind == segment.Batch && f.Entry >= index {
			*f = segment.Frame{Kind: segment.Change, GID: f.GID, Write: f.Write, Meta: f.Meta}
		}
	}
}

var errTail = fmt.Errorf("a frame does not continue the log")

// dropUnpaired cuts every tail before the first frame of a write whose share
// in another log is missing, until nothing changes any more.
func dropUnpaired(tails map[uint32]*tail, order []*tail) error {
	for changed := true; changed; {
		changed = false
		for _, t := range order {
			for i := range t.frames {
				ok, err := paired(&t.frames[i], tails)
				if err != nil {
					return err
				}
				if !ok {
					t.why = fmt.Errorf("the frame at offset %d belongs to a write that is incomplete in another log", t.frames[i].Base)
					t.frames = t.frames[:i]
					changed = true
					break
				}
			}
		}
	}
	return nil
}

func paired(f *segment.Frame, tails map[uint32]*tail) (bool, error) {
	for _, share := range f.Shares {
		t := tails[share.GID]
		if t == nil {
			return false, nil
		}
		there := slices.ContainsFunc(t.frames, func(o segment.Frame) bool {
			return o.Kind == segment.Batch && o.Base == share.Base
		})
		if there {
			continue
		}
		// A replay that was itself interrupted may have got that far.
		found := false
		if share.Base < t.log.Next() {
			_, err := t.log.entries(share.Base, share.Base+1, func(e Entry) bool {
				found = e.Base == share.Base
				return false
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
func copyTail(t *tail) error {
	l := t.log
	l.segs.Continue(t.pos, t.behind || t.pos.Segment == 0)
	if !t.behind {
		return nil
	}
	l.opt.Log.Info("replaying segment frames written after the last transaction", "log", l.name, "taken", len(t.frames), "end", t.why)
	if err := l.segs.Begin(); err != nil {
		return err
	}
	for rest := t.frames; len(rest) > 0; {
		if logindex.Shared(rest[0].At.Segment) {
			rest = rest[1:]
			continue
		}
		n, size := 0, 0
		for n < len(rest) && !logindex.Shared(rest[n].At.Segment) && size < groupBytes/copiesAtOnce && n < txnKeys/4 {
			f := &rest[n]
			if f.Kind == segment.Batch {
				p, err := l.segs.Read(f.At, record.GetBuffer(int(f.At.Bytes)))
				if err != nil {
					return err
				}
				f.Payload = p
			}
			size += f.Size()
			n++
		}
		if err := l.segs.Append(rest[:n]); err != nil {
			return err
		}
		for i := range rest[:n] {
			record.PutBuffer(rest[i].Payload)
			rest[i].Payload = nil
		}
		rest = rest[n:]
	}
	return l.segs.Sync()
}

// indexTails makes the frames known to Badger, in the order in which they
// were handed over, and moves the position of every log past everything that
// was looked at.
func (q *writeQueue) indexTails(order []*tail) error {
	type indexing struct {
		t *tail
		f *segment.Frame
	}
	var all []indexing
	for _, t := range order {
		q.resumeAfter(t.pos.Write)
		for i := range t.frames {
			all = append(all, indexing{t, &t.frames[i]})
		}
	}
	slices.SortStableFunc(all, func(a, b indexing) int { return cmp.Compare(a.f.Write, b.f.Write) })
	var b *bundle
	q.mu.Lock()
	open := map[*Log]*bundle{} // of shared frames alone, which become one run
	for i, x := range all {
		l, shared := x.t.log, logindex.Shared(x.f.At.Segment)
		part := bundleOf(l, x.f)
		if run := open[l]; shared && run != nil && len(run.entries) < unpackedMax {
			run.entries, run.bytes = append(run.entries, part.entries...), run.bytes+changeBytes
			continue
		}
		if delete(open, l); shared {
			open[l] = part
		} else if i > 0 && all[i-1].f.Write == x.f.Write {
			b.also = append(b.also, part)
			continue
		}
		if b != nil {
			q.commit(item{b: b})
		}
		b = part
		q.writes = max(q.writes, x.f.Write)
	}
	if b != nil {
		q.commit(item{b: b})
	}
	for _, t := range order {
		if t.behind {
			q.commit(item{b: &bundle{log: t.log, pos: t.log.segs.End()}})
		}
	}
	done := make(chan error, 1)
	q.commit(item{flushed: []chan error{done}})
	q.dispatch()
	err := <-done
	for _, t := range order {
		t.log.start.Store(int64(t.log.stored))
	}
	return err
}

// bundleOf is what a transaction holds of one frame.
func bundleOf(l *Log, f *segment.Frame) *bundle {
	b := &bundle{log: l, pos: f.End, changes: f.Meta, bytes: entryBytes + len(f.Meta)}
	readMeta(f.Meta, changes{ // what cannot be read, the transaction will say
		set:    func(_, _ []byte) error { b.bytes += changeBytes; return nil },
		delete: func([]byte) error { b.bytes += changeBytes; return nil },
	})
	if f.Kind == segment.Batch {
		e := frameEntry(f)
		b.entries = []Entry{e}
		l.ends(e)
		l.handed = e.Last + 1
	}
	return b
}
