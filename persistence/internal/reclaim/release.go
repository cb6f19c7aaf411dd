package reclaim

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// A segment is released when no live entry points into it. Segments are written in
// offset order, so the first live entry with a place decides for all of them. The
// active segment is rolled as soon as its beginning is dead, which makes it
// releasable like any other: its successor starts with the log's state frame. Until
// the oldest segment can be unlinked, its dead beginning is punched out.

const (
	// An active segment is rolled for its dead bytes at most every rollEvery,
	// unless it has grown to rollBytes.
	rollEvery = 5 * time.Second
	rollBytes = 32 << 20
	// deadMin is the least dead prefix that is acted on while the rest is live. It
	// is more than the header and padding before a segment's first payload.
	deadMin = 16 << 10
)

// nextStep is what a log needs after a sweep.
type nextStep int

const (
	nothingMore nextStep = iota
	lookAgain
	rollNow
)

// DiskBytes implements persistence.Log.DiskBytes.
func (l *Log) DiskBytes(live int64) int64 {
	files := l.index.Segs.Bytes() + l.index.Packs.Bytes()
	if g := l.index.Generation(); g != nil {
		files += g.Segs.Bytes()
	}
	// Whatever is live and does not fit into the files lies in Badger.
	return max(files, live+min(l.release.dead.Load(), files))
}

// releaseSegments unlinks the segments of l that hold nothing from to on.
func (t *Reclaimer) releaseSegments(l *Log, to record.Offset) (nextStep, error) {
	segs := l.index.Segs.Segments()
	if len(segs) == 0 || len(segs) == 1 && segs[0].Empty() {
		return nothingMore, nil
	}
	// The position is read first: every frame before it is then among the entries.
	p, err := t.kv.Position(l.index.GID)
	if err != nil {
		return lookAgain, err
	}
	pin, err := l.findPin(to)
	if health.IsDamage(err) { // or the log was truncated meanwhile; a repair needs the segments
		return lookAgain, nil
	}
	if err != nil {
		return lookAgain, err
	}
	keep := min(p.Segment, cmp.Or(pin.Segment, segment.All))
	if segs[0].ID < keep {
		if err := t.unlinkBelow(l, keep); err != nil {
			return lookAgain, err
		}
	}
	active := segs[len(segs)-1]
	holder := active
	for _, info := range segs {
		if info.ID == pin.Segment {
			holder = info
		}
	}
	dead := max(pin.Offset-holder.StateBytes, 0)
	if dead < deadMin {
		dead = 0
	}
	if pin != l.release.hole || dead == 0 {
		l.release.dead.Store(dead)
	}
	switch {
	case p.Segment < active.ID:
		return lookAgain, nil // a roll is not committed yet
	case pin.Segment == 0 && !active.Empty(), pin.Segment == active.ID && dead > 0:
		if active.Bytes < rollBytes && time.Since(l.release.rolled) < rollEvery {
			return lookAgain, nil
		}
		return rollNow, nil
	case dead > 0:
		afterPunch, err := t.punch(l, pin)
		afterMove, failed := t.evacuate(l, holder, dead)
		return max(afterPunch, afterMove), cmp.Or(err, failed)
	}
	return nothingMore, nil
}

// unlinkBelow unlinks the segments before keep, to which no live batch points.
func (t *Reclaimer) unlinkBelow(l *Log, keep uint32) error {
	if err := t.inlineRecordless(l, segment.Place{Segment: keep}); err != nil {
		return err
	}
	n, err := l.index.Segs.Unlink(math.MaxInt64, keep)
	if n > 0 && err == nil {
		err = segment.SyncDir(t.dir.Faults, l.index.Segs.Folder())
	}
	return err
}

// punch frees the dead beginning of the sealed segment that pin lies in.
func (t *Reclaimer) punch(l *Log, pin segment.Place) (nextStep, error) {
	r := &l.release
	if pin == r.hole {
		return nothingMore, nil
	}
	if err := t.inlineRecordless(l, pin); err != nil {
		return lookAgain, err
	}
	next, err := r.punch(l.index.Segs, pin)
	if pin == r.hole {
		r.dead.Store(0)
	}
	return next, err
}

// findPin returns the place of the first batch from to on that lies in an own segment;
// the zero Place if there is none.
func (l *Log) findPin(to record.Offset) (segment.Place, error) {
	r, truncations := &l.release, l.index.Truncations.Count()
	if r.pin.At.Segment != 0 && r.pin.Last >= to && r.pinTruncations == truncations {
		return r.pin.At, nil
	}
	r.pin, r.pinTruncations, r.pinned = layout.Entry{}, truncations, time.Now()
	err := l.index.ScanValues(to, func(x layout.IndexValue, from record.Offset) error {
		if !x.Needs(from, logindex.Own) {
			return nil
		}
		return l.index.Expand(x.KV, from, func(e layout.Entry, _ []byte) error {
			if !logindex.Own(e.At.Segment) {
				return nil
			}
			r.pin = e
			return badgerdb.ErrStop
		})
	})
	return r.pin.At, err
}

// roll starts a new segment in each of logs, all at once.
func (t *Reclaimer) roll(logs []*Log) (err error) {
	done := make(chan error, len(logs))
	for _, l := range logs {
		l.release.rolled = time.Now()
		l.roll(func(err error) { done <- err })
	}
	for range logs {
		if failed := <-done; !errors.Is(failed, health.ErrDeleted) && !errors.Is(failed, disks.ErrOffline) {
			err = cmp.Or(err, failed)
		}
	}
	return err
}

// RollRestored rolls the active segments that may have come with a hole. A repair then finds in the
// new state frame what the omitted frames had set.
func (t *Reclaimer) RollRestored(logs []*Log) error {
	t.one.Lock()
	defer t.one.Unlock()
	return t.roll(slices.DeleteFunc(logs, func(l *Log) bool {
		return max(l.index.Start(), l.index.Rewritten()) == 0 || len(l.index.Segs.Segments()) != 1
	}))
}

// A few live bytes would keep a whole segment on disk: a raft entry without records,
// or the last batch of a compacted log, which compaction never rewrites. They are
// moved into Badger, or packed.

const (
	// A sealed segment is evacuated when at most evacuateBytes of it are live, at
	// least evacuateRatio times as many are dead, and that has not changed for
	// evacuateAfter.
	evacuateBytes = 4 << 20
	evacuateRatio = 4
	evacuateAfter = 15 * time.Second
)

// inlineRecordless moves into Badger the live raft entries without records that lie
// before a place.
func (t *Reclaimer) inlineRecordless(l *Log, before segment.Place) error {
	edit := l.index.BeginEdit()
	mark, err := l.index.Mark()
	if err != nil {
		return err
	}
	oldest := l.index.Segs.Segments()[0].ID
	var list []layout.Entry
	err = t.kv.Scan(keys.Log(l.index.GID, keys.Recordless), keys.AppendRecordless(nil, l.index.GID, mark.Index+1), func(k, v []byte) error {
		e, _, err := layout.DecodeEntry(k, v)
		early := e.At.Segment < before.Segment || e.At.Segment == before.Segment && e.At.Offset < before.Offset
		if err == nil && e.At.Segment >= oldest && early {
			list = append(list, e)
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, e := range list {
		payload, err := l.index.Segs.Read(e.At, []byte{})
		if err == nil {
			err = edit.Commit(nil, layout.KV{Key: layout.AppendKey(e, nil, l.index.GID), Value: layout.AppendEntry(e, nil, payload)})
		}
		if err != nil {
			return fmt.Errorf("move the entry at %d into Badger: %w", e.Base, err)
		}
	}
	return nil
}

// evacuate moves the live batches out of a sealed segment that begins with dead
// bytes, if that is worth it.
func (t *Reclaimer) evacuate(l *Log, sealed segment.Info, dead int64) (nextStep, error) {
	r := &l.release
	if live := sealed.Bytes - dead; live > evacuateBytes || live*evacuateRatio > dead || t.dir.Offline {
		return nothingMore, nil
	}
	if time.Since(r.pinned) < evacuateAfter {
		return lookAgain, nil
	}
	r.pin = layout.Entry{}
	return lookAgain, l.packing.Evacuate(sealed.ID)
}
