package recovery

import (
	"fmt"
	"os"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// A start leaves the segments of an offline log alone, so that a later start with its disk replays them.

// takeOffline reports whether err about the files of l costs only that log: it has some on a data disk.
func takeOffline(l *index.Log, err error) bool {
	if len(l.Placement.DataDisks()) > 0 {
		l.Placement.Fail(err)
	}
	return l.Placement.Failure() != nil
}

// startTail is ReadTail for a start.
func startTail(l *index.Log, shared []segment.Frame) (*Tail, error) {
	if l.Placement.Failure() == nil {
		if t, err := ReadTail(l, shared); err == nil || !takeOffline(l, err) {
			return t, err
		}
	}
	return offlineTail(l, shared)
}

// offlineTail takes the shared frames of an offline log. Those behind one of its own cannot be indexed,
// and no later start would see them, so only a log with other replicas writes such frames.
func offlineTail(l *index.Log, shared []segment.Frame) (*Tail, error) {
	pos, err := l.KV.Position(l.GID)
	t := &Tail{Log: l, Pos: pos, end: l.Next(), newest: l.LastEntry()}
	if shared = t.takeShared(shared); err != nil || len(shared) == 0 {
		return t, err
	}
	why := fmt.Sprintf("the last records before a crash need a disk: %v", l.Placement.Failure())
	if several, err := l.Several(); err != nil {
		return nil, err
	} else if several {
		return t, l.Queue.Apply(writes.Set(keys.Unclean(l.GID), []byte(why)))
	}
	return nil, &health.ErrDamaged{Dir: l.Dir.Path, Doubts: []health.Doubt{{Log: l.Name, First: t.end, Next: shared[0].Base, What: why}}}
}

// lostUnsynced reports whether l may have lost what it acknowledged before an fsync. For an offline log
// that is noted, and reported when it is back.
func lostUnsynced(l *index.Log, w durability.Checkpoint) (bool, error) {
	if l.Placement.Failure() != nil {
		if w.Clean || w.Flushed || !l.Policy().IsInterval() {
			return false, nil
		}
		return false, l.Queue.Apply(writes.Set(keys.Unsynced(l.GID), []byte{1}))
	}
	lost := durability.MachineStopped(l.Dir, w) && l.Policy().IsInterval()
	if lost || l.Placement == nil {
		return lost, nil
	}
	_, noted, err := l.KV.Get(keys.Unsynced(l.GID))
	return noted, err
}

// forgetUnsynced deletes the notes of lostUnsynced, once what was done about them is durable.
func forgetUnsynced(logs []*index.Log) error {
	for chunk := range slices.Chunk(logs, layout.MaintenanceKeys) {
		var notes writes.Changes
		for _, l := range chunk {
			notes.Deletes = append(notes.Deletes, keys.Unsynced(l.GID))
		}
		if err := chunk[0].Queue.FlushLazy(); err != nil {
			return err
		}
		if err := chunk[0].Queue.Apply(notes); err != nil {
			return err
		}
	}
	return nil
}

// Needs implements disks.Index.
func (ld *Loader) Needs(wanted func(gid uint32) bool) (disks.Needs, error) {
	needs := disks.Needs{NextGID: ld.Catalogue.NextGID(), Logs: map[uint32]disks.LogNeeds{}}
	for _, l := range ld.Catalogue.Indexes() {
		needs.Logs[l.GID] = disks.LogNeeds{Unknown: true}
		if !wanted(l.GID) {
			continue
		}
		log, err := needsOf(l)
		if l.IsDeleted() { // its links may be gone already
			continue
		}
		if err != nil {
			return needs, err
		}
		needs.Logs[l.GID] = log
	}
	return needs, nil
}

// needsOf leaves it to Examine and Replay to report damage to the index.
func needsOf(l *index.Log) (disks.LogNeeds, error) {
	needs := disks.LogNeeds{Bytes: map[disks.SegmentID]int64{}}
	need := func(segment uint32, bytes int64) {
		id := disks.SegmentID{GID: l.GID, Number: segment}
		if logindex.Shared(segment) {
			id.GID = sharedlog.GID
		}
		needs.Bytes[id] = max(needs.Bytes[id], bytes)
	}
	pos, err := l.KV.Position(l.GID)
	if err != nil {
		return disks.LogNeeds{Unknown: true}, nil
	}
	needs.Tail, needs.TailEnd = pos.Segment, logindex.PackSegments
	if pos.Segment != 0 {
		need(pos.Segment, pos.Offset)
	}
	err = PastDamage(l, func(from record.Offset) error {
		return l.ScanValues(from, func(x layout.IndexValue, from record.Offset) error {
			for _, e := range x.Extents {
				if e.Last >= from {
					need(e.Segment, e.To)
				}
			}
			return nil
		})
	}, func(health.Doubt) { needs.Unknown = true })
	return needs, err
}

// Drop implements disks.Index.
func (ld *Loader) Drop(link disks.Link) error {
	l := ld.Catalogue.Index(link.GID)
	if l == nil {
		return nil // it goes with its log
	}
	if segs := l.SegsOf(link.Segment); segs.Path(link.Segment) == link.Path {
		return segs.Delete(link.Segment)
	}
	return os.RemoveAll(link.Path) // of a generation that does not count
}
