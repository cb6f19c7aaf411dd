// Package index finds the batches of one log, in memory and in Badger, and orders the changes to
// its stored entries. Package batchio reads the batches.
package index

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/purge"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Env is what all logs of a store work with.
type Env struct {
	Dir    *datadir.Dir
	KV     *badgerdb.DB
	Health *health.State
	Queue  writes.Queue
	Purger *purge.Purger
}

// Log is the index of one log, with the segments that it points into. The invariants:
//
//   - Each offset from Start to Next is in one batch or in an offset gap. Anything else is damage.
//   - An acknowledged batch is in memory before Next passes it, and in Badger before it leaves memory.
//   - Once the store is open, live values change only in an Edit, a Truncation or with a new Generation.
//     Readers take no lock against those: a read that fails is repeated if the Version has changed.
//   - Memory, Editor and Truncations have their own locks. The other exported fields never change.
type Log struct {
	*Env
	Name  string
	GID   uint32
	Segs  *segment.Log // its own segments, which appends go to
	Packs *segment.Log
	// Placement is nil for a log that stays on the main disk.
	Placement *disks.Placement

	bounds
	Memory      Memory
	Editor      Editor
	Truncations Truncations
	gen         atomic.Pointer[Generation]        // nil: the log is as it was written
	lost        atomic.Pointer[layout.OffsetGaps] // as read last

	raft, deleted atomic.Bool
	onDamage      atomic.Pointer[func(*health.ErrDamaged)]
	registered    func() (layout.Registration, uint64)
}

// Open opens the segments of log gid, which is empty until its bounds are set. registered
// returns what has become of r, and the number of the store's newest write.
func Open(env *Env, gid uint32, r layout.Registration, registered func() (layout.Registration, uint64)) (l *Log, err error) {
	l = &Log{Env: env, Name: r.Name, GID: gid, registered: registered}
	l.Reregister(r)
	if l.IsRaft() && !slices.Contains(l.Dir.MainDiskLogs, r.Name) {
		l.Placement = l.Dir.Disks.Place(gid)
	}
	l.Segs, err = segment.Open(l.Dir.Files, l.Dir.SegmentDir(), gid, segment.Options{
		Bytes: l.Dir.SegmentBytes, Faults: l.Dir.Faults, Log: l.Dir.Log, State: l.stateFrame, Cipher: l.Dir.Cipher, Placement: l.Placement,
	})
	if err == nil {
		l.Packs, err = l.openRuns(datadir.PackFolder(l.Segs.Folder()), logindex.PackSegments)
	}
	return l, err
}

// Reregister is told when the log is opened with other options.
func (l *Log) Reregister(r layout.Registration) { l.raft.Store(layout.IsRaft(l.GID, r.State)) }

// IsRaft reports whether the log holds Raft entries. The others are channels.
func (l *Log) IsRaft() bool { return l.raft.Load() }

// Policy is the log's flush policy. It takes the write queue's lock.
func (l *Log) Policy() layout.Policy {
	r, _ := l.registered()
	return r.Flush
}

// MarkDeleted is called before the deletion is committed.
func (l *Log) MarkDeleted() { l.deleted.Store(true) }

// IsDeleted reports whether writes to the log are refused.
func (l *Log) IsDeleted() bool { return l.deleted.Load() }

// Version tells whether stored values have changed during a read.
type Version struct {
	gen                *Generation
	truncations, moves uint64
}

func (l *Log) Version() Version {
	return Version{l.gen.Load(), l.Truncations.number.Load(), l.Editor.moves.Load()}
}

// ChangedSince reports whether a truncation, a compaction or an edit has ended since v. It waits for
// a truncation that is under way.
func (l *Log) ChangedSince(v Version) bool {
	return l.Truncations.since(v.truncations) || v.gen != l.gen.Load() || v.moves != l.Editor.moves.Load()
}

// MayHaveMoved reports whether the batch of e may lie elsewhere than when e was read, however long ago.
func (l *Log) MayHaveMoved(e layout.Entry) bool {
	return l.gen.Load().Holds(e.Last) || l.Editor.moves.Load() > 0
}

// openRuns opens a folder of l's packed runs, whose next segment follows the number last.
func (l *Log) openRuns(dir string, last uint32) (*segment.Log, error) {
	segs, err := segment.OpenFolder(l.Dir.Files, dir, l.GID, segment.Options{
		Cipher: l.Dir.Cipher, Bytes: l.Dir.SegmentBytes, Faults: l.Dir.Faults, State: l.stateFrame, Stateless: true, Placement: l.Placement,
	})
	if err == nil {
		segs.Continue(segment.Position{Segment: max(last, segs.Last())}, true)
	}
	return segs, err
}

// stateFrame is what a new segment begins with: enough to go on from there if
// Badger and everything before were lost. The values may be a little older
// than the frames before it; then sources and sinks repeat, nothing is lost.
func (l *Log) stateFrame() (meta []byte, write uint64) {
	r, write := l.registered()
	st := layout.LogState{Start: l.Start(), Next: l.Next(), Registration: r}
	var sets []layout.KV
	prefixes := r.State
	if layout.IsRaft(l.GID, r.State) {
		prefixes = append(slices.Clone(prefixes), keys.Log(l.GID, keys.HardState))
	}
	for _, prefix := range prefixes {
		// A value that cannot be read is missed at the next start of its
		// reader, which says so; the segment is none the worse.
		_ = l.KV.Scan(prefix, prefix, func(k, v []byte) error {
			sets = append(sets, layout.Clone(layout.KV{Key: k, Value: v}))
			return nil
		})
	}
	st.Changes = layout.AppendMeta(nil, sets, nil, 0)
	return st.Encode(), write
}

// SegsOf is where the segment with this number lies.
func (l *Log) SegsOf(id uint32) *segment.Log {
	switch g := l.gen.Load(); {
	case logindex.Pack(id):
		return l.Packs
	case logindex.Shared(id):
		return l.Dir.Shared.Segments
	case g != nil && RewrittenSegment(id):
		return g.Segs
	}
	return l.Segs
}

// BytesByDisk returns the size of l's segments on each disk that has one.
func (l *Log) BytesByDisk() map[*disks.Disk]int64 {
	sizes, folders := map[*disks.Disk]int64{}, []*segment.Log{l.Segs, l.Packs}
	if g := l.Generation(); g != nil {
		folders = append(folders, g.Segs)
	}
	for _, folder := range folders {
		// From the newest on, so that a punched hole is taken off the oldest.
		left := folder.Bytes()
		for _, info := range slices.Backward(folder.Segments()) {
			d, bytes := l.Dir.Disks.All()[0], min(info.Bytes, left)
			if l.Placement != nil {
				d = l.Placement.DiskOf(info.ID)
			}
			sizes[d] += bytes
			left -= bytes
		}
	}
	return sizes
}

// SyncFailed stops the store, unless the file went with its log or its data disk. A failed fsync is never repeated.
func (l *Log) SyncFailed(err error) error {
	if l.Removed() {
		return fmt.Errorf("%w: %w", health.ErrDeleted, err)
	}
	if offline := l.Placement.Failure(); offline != nil {
		return offline
	}
	if errors.Is(err, disks.ErrOffline) { // and the disk is back already
		return err
	}
	l.Health.Fail(err)
	return l.Health.Failure()
}

// OnDamage has fn told of each damage that any reader of the log meets. fn must not block.
func (l *Log) OnDamage(fn func(*health.ErrDamaged)) { l.onDamage.Store(&fn) }

func (l *Log) Damaged(first, next record.Offset, what string) error {
	return l.Lasting(l.Lacks(first, next, what))
}

// Lacks is damage if it is still so when it is read again.
func (l *Log) Lacks(first, next record.Offset, what string) error {
	return &health.ErrDamaged{Dir: l.Dir.Path, Doubts: []health.Doubt{{Log: l.Name, First: first, Next: next, What: what}}}
}

// Lasting notes that what err says is so: it was read again. On a running node, what a failed disk
// explains is no damage.
func (l *Log) Lasting(err error) error {
	if d, ok := errors.AsType[*health.ErrDamaged](err); ok {
		if l.Health.Live.Load() && l.Placement.Verify() != nil {
			return l.Placement.Failure()
		}
		l.Health.SawDamage.Store(true)
		if fn := l.onDamage.Load(); fn != nil {
			(*fn)(d)
		}
	}
	return err
}
