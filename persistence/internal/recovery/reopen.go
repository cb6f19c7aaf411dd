package recovery

import (
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/witness"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
)

// A log whose disk is back goes through the steps of a start, in a running store. Badger has all that it
// will get of the log by then, shared frames included, and the caller keeps writes away.

// Reload sets the log back to what Badger and its files hold, and ends its failure.
func (ld *Loader) Reload(l *index.Log) error {
	l.Editor.Lock()
	defer l.Editor.Unlock()
	l.Dir.Files.Forget(l.GID) // they may be those of an earlier mount
	err := l.Placement.Read(func() error {
		l.Segs.Reopen()
		l.Packs.Reopen()
		if g := l.Generation(); g != nil {
			g.Segs.Reopen()
		}
		return nil
	})
	if err == nil {
		err = ld.load(l)
	}
	if err != nil {
		return err
	}
	return l.Placement.Resume()
}

// ReplayOne is Replay for a log that was reloaded.
func ReplayOne(l *index.Log, commit func([]*Tail) error) error {
	var t *Tail
	if err := l.Placement.Read(func() (err error) { t, err = ReadTail(l, nil); return err }); err != nil {
		return err
	}
	if err := dropUnpaired(map[uint32]*Tail{l.GID: t}, []*Tail{t}); err != nil {
		return err
	}
	if err := copyTail(t); err != nil {
		return err
	}
	return commit([]*Tail{t})
}

// SkipUnsynced is SkipDoubtful for a log that was reloaded and replayed. With complete, the replay has
// found all that the log had acknowledged. No offset above high was handed out.
func SkipUnsynced(l *index.Log, complete bool, high record.Offset) error {
	if complete {
		return l.Queue.Apply(writes.Changes{Deletes: [][]byte{keys.Unsynced(l.GID)}})
	}
	_, err := SkipDoubtful([]*index.Log{l}, witness.Testimony{Clean: true, High: int64(high)})
	return err
}
