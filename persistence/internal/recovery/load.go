// Package recovery loads the logs at a start, looks for what is missing, and replays the frames that
// Badger does not know.
package recovery

import (
	"encoding/binary"
	"fmt"
	"os"
	"strconv"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/reclaim"
	"github.com/sluicehq/sluice/persistence/internal/segscan"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/internal/space"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Catalogue is the store's set of logs, as a start or a repair fills it.
type Catalogue interface {
	// Attach opens the files of a log, has load set its bounds, and adds it.
	Attach(gid uint32, r layout.Registration, load func(*index.Log) error) error
	// Index returns the log with this number, or nil.
	Index(gid uint32) *index.Log
	// Indexes returns all logs, by number.
	Indexes() []*index.Log
	// NextGID is above the number of every log that there ever was.
	NextGID() uint32
	// ReserveBelow keeps new logs from getting a number below next.
	ReserveBelow(next uint32)
}

// Loader fills the catalogue from Badger and the segments, and looks for what is
// missing. Only Drop changes a file, so Check can use it too.
type Loader struct {
	Dir       *datadir.Dir
	KV        *badgerdb.DB
	Catalogue Catalogue
	Reclaimer *reclaim.Reclaimer
	Repairing bool
	Starting  bool // the store is being opened, not checked
}

// LoadLogs makes a Log of every registration.
func (ld *Loader) LoadLogs() error {
	type found struct {
		gid uint32
		r   layout.Registration
	}
	var all []found
	dd := ld.Dir
	if err := dd.Shared.Open(dd.SegmentDir(), segment.Options{Bytes: dd.SegmentBytes, Faults: dd.Faults, Cipher: dd.Cipher}); err != nil {
		return err
	}
	err := ld.KV.Scan(keys.PrefixLogs, keys.PrefixLogs, func(k, v []byte) error {
		r, err := layout.DecodeRegistration(v)
		if err != nil || len(k) != 6 {
			return &health.ErrDamaged{Dir: ld.Dir.Path, Doubts: []health.Doubt{{What: fmt.Sprintf("the registration of log %x: %v", k, err)}}}
		}
		all = append(all, found{binary.BigEndian.Uint32(k[2:]), r})
		return nil
	})
	if err != nil {
		return err
	}
	for _, f := range all {
		ld.Catalogue.ReserveBelow(f.gid + 1)
		if f.r.Deleted {
			ld.Reclaimer.Forget(f.gid)
			continue
		}
		if err := ld.Catalogue.Attach(f.gid, f.r, ld.load); err != nil {
			return fmt.Errorf("log %s: %w", f.r.Name, err)
		}
	}
	return ld.strangers()
}

// strangers looks for segments of logs that Badger does not know. A stop while
// a log is created leaves a folder without batches; anything else is damage.
func (ld *Loader) strangers() error {
	dirs, err := os.ReadDir(ld.Dir.SegmentDir())
	if err != nil {
		return err
	}
	var losses []health.Doubt
	var p *datadir.Pass
	for _, d := range dirs {
		gid, err := strconv.ParseUint(d.Name(), 16, 32)
		if err != nil || gid == sharedlog.GID || ld.Catalogue.Index(uint32(gid)) != nil || ld.Reclaimer.Forgets(uint32(gid)) {
			continue
		}
		if p == nil {
			p = ld.Dir.BeginPass("reading unregistered logs")
		}
		v, err := segscan.One(ld.Dir, p, uint32(gid), 0)
		if err != nil {
			return err
		}
		if v.Next > 0 {
			losses = append(losses, health.Doubt{Log: v.Name(), First: v.Start, Next: v.Next, What: "has segments, but is not registered in Badger"})
		} else if !ld.Repairing { // a repair may find its batches in the shared segments
			ld.Reclaimer.Forget(uint32(gid))
		}
		ld.Catalogue.ReserveBelow(uint32(gid) + 1)
	}
	if len(losses) > 0 {
		return &health.ErrDamaged{Dir: ld.Dir.Path, Doubts: losses}
	}
	return nil
}

// load reads where l begins and ends, and what its segments hold.
func (ld *Loader) load(l *index.Log) error {
	start, err := ld.KV.Offset(keys.Log(l.GID, keys.Start))
	if err != nil {
		return err
	}
	if l.Placement != nil {
		home, _, err := ld.KV.Get(keys.Home(l.GID))
		if err != nil {
			return err
		}
		l.Placement.Restore(home)
	}
	next := start
	if l.IsRaft() {
		m, err := l.Mark()
		if err != nil {
			return err
		}
		if m.Index > 0 {
			next = m.Next // the log may start inside the batch that comes next
		}
	}
	if k, _, err := ld.KV.LastKey(keys.Log(l.GID, keys.Batches)); err != nil {
		return err
	} else if k != nil {
		next = max(next, keys.OffsetOf(k)+1)
	}
	gaps, err := l.OffsetGaps()
	if err != nil {
		return err
	}
	if n := len(gaps); n > 0 {
		next = max(next, gaps[n-1].Next)
	}
	l.SetStart(start)
	l.SetEnd(next)
	if err := loadGeneration(l, ld.Repairing); err != nil {
		return err
	}
	if to := l.Rewritten(); to > next { // what was behind it has lost
		next = to
		l.SetEnd(next)
	}
	if l.IsRaft() {
		if err := LoadLast(l); err != nil {
			return err
		}
	}
	l.Segs.SetLast(l.Segs.Last(), next-1) // at most; for its footer
	l.Segs.SetSafe(segment.All)
	return nil
}

// TailsKnown reports whether Badger can say where a replay of the segments would begin. If not,
// every frame would be taken for part of a tail, and be kept in memory.
func (ld *Loader) TailsKnown(sequence uint64, w durability.Checkpoint) bool {
	_, interrupted, _ := ld.KV.Get(keys.Repairing()) // Examine reports the error
	return !interrupted && sequence > 0 && sequence >= w.Sequence
}

// PrepareBadger makes sure that Badger may be opened here.
func PrepareBadger(dd *datadir.Dir, gate *space.Gate, old bool, w durability.Checkpoint) error {
	if err := badgerdb.RemoveEmpty(dd.BadgerDir()); err != nil {
		return err
	}
	if !old {
		return gate.Ensure(space.CriticalBudget)
	}
	if w.Clean {
		if err := gate.Ensure(badgerdb.OpenBytes); err != nil {
			return err
		}
		losses, err := dd.CheckSums()
		if err == nil && len(losses) > 0 {
			err = dd.Damaged(losses...)
		}
		if err != nil {
			return err
		}
		return dd.RemoveLeftovers(dd.BadgerDir())
	}
	if err := badgerdb.SetAsideIfRoom(dd, gate); err != nil {
		return err
	}
	if w.Sequence > 0 {
		if err := w.Manifest.Check(dd.BadgerDir()); err != nil {
			return dd.Broken(err)
		}
	}
	// The child is tried even without room: it first deletes what an interrupted
	// flush or compaction left. If it fails then, that is no sign of damage.
	err := badgerdb.TryInChild(dd, dd.BadgerDir())
	if full := gate.Ensure(badgerdb.FlushBytes(dd)); full != nil {
		return full
	}
	if err != nil {
		return dd.Broken(err)
	}
	return nil
}

// loadGeneration learns at start which generation counts.
func loadGeneration(l *index.Log, repairing bool) error {
	v, ok, err := l.KV.Get(keys.Generation(l.GID))
	if err != nil || !ok || l.Generation() != nil { // or the log is reloaded
		return err
	}
	g, last, err := index.DecodeGeneration(v)
	if err != nil && repairing {
		return nil // its batches are looked for in its segments
	}
	if err != nil {
		return l.Damaged(0, l.Next(), err.Error())
	}
	if err := l.OpenGeneration(&g, last); err != nil {
		return err
	}
	l.SetGeneration(&g)
	return nil
}

// LoadLast finds the last entry of a raft log.
func LoadLast(l *index.Log) error {
	m, err := l.Mark()
	if err != nil {
		return err
	}
	last := m.EntryID
	prefixes := [][]byte{keys.Log(l.GID, keys.Batches), keys.Log(l.GID, keys.Recordless)}
	if g := l.Generation(); g != nil {
		prefixes = append(prefixes, keys.GenerationPrefix(l.GID, g.Number))
	}
	for _, prefix := range prefixes {
		k, v, err := l.KV.LastKey(prefix)
		if err != nil {
			return err
		}
		if k == nil {
			continue
		}
		x, err := layout.DecodeValue(k, v)
		if err != nil {
			return l.Damaged(keys.OffsetOf(k), keys.OffsetOf(k)+1, err.Error())
		}
		if x.LastIndex > last.Index {
			last = layout.EntryID{Index: x.LastIndex, Term: x.LastTerm}
		}
	}
	l.SetLast(last)
	return nil
}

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

// SkipUnsynced is SkipPossiblyLost for a log that was reloaded and replayed. With complete, the replay has
// found all that the log had acknowledged. No offset above high was handed out.
func SkipUnsynced(l *index.Log, complete bool, high record.Offset) error {
	if complete {
		return l.Queue.Apply(writes.Changes{Deletes: [][]byte{keys.Unsynced(l.GID)}})
	}
	_, err := SkipPossiblyLost([]*index.Log{l}, durability.Checkpoint{Clean: true, High: int64(high)})
	return err
}
