package recovery

import (
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/writes"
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
