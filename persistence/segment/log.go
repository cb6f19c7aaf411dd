package segment

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/record"
)

// Options of the segments of a log.
type Options struct {
	Bytes  int64 // a segment is sealed before it grows larger
	Faults Faults
	Log    *slog.Logger // nil: nothing is said
	// State writes down what the state frame of a new segment must hold, and
	// the number of the newest write.
	State func() (meta []byte, write uint64)
	// Cipher encrypts every segment of the log; nil: none.
	Cipher *encryption.Cipher
	// Stateless segments are not kept for their state frames: the newest may be punched and unlinked too.
	Stateless bool
	// Placement spreads the segments over the disks of a store; nil: they are all in the folder.
	Placement *disks.Placement
}

// Log is the segments of one log. Append and Sync are called by one goroutine
// at a time; reading and unlinking may go on meanwhile.
type Log struct {
	files *Files
	dir   string
	gid   uint32
	opt   Options

	end   Position // of what was written
	fresh bool     // the next frame begins a new segment
	dirty []uint32 // segments written since the last Sync
	made  bool     // a file was created since the last Sync
	index []mark   // of the segment at the end, for its footer

	context messageContext // of the message being sealed

	limits atomic.Pointer[Limits]
	active activeSegment

	usual       int64        // bytes of the last calls of AppendDirect, a moving average
	direct      uint32       // the segment of the last write, if that passed the page cache by
	cachedUntil atomic.Int64 // ns since files were made: so long readers are expected

	// sent is the newest segment of which a socket may hold pages, also an earlier process's.
	sent atomic.Uint32
	// moving is the segment that is being copied to another disk, if any.
	moving atomic.Uint32

	mu    sync.Mutex
	segs  []Info // ascending
	bytes int64  // of all segs
	hole  int64  // bytes punched out of the oldest

	refused   int64  // bytes of the last hole that a hard link prevented
	refusedIn uint32 // its segment
}

// Info is what is known of one segment.
type Info struct {
	ID   uint32
	Last record.Offset // of its batches; -1 when it holds none
	// Safe says that its state frame is on disk, so that segments before it
	// are not needed any more to go on.
	Safe bool
	// Bytes is the size of the file, StateBytes that of its state frame. Of the
	// segments found at open, StateBytes is known for the newest only.
	Bytes, StateBytes int64

	encrypted bool
}

func (l *Log) newInfo(id uint32) Info { return Info{ID: id, Last: -1, encrypted: l.opt.Cipher != nil} }

// Open finds the segments of log gid below root.
func Open(files *Files, root string, gid uint32, opt Options) (*Log, error) {
	return OpenFolder(files, Dir(root, gid), gid, opt)
}

// OpenFolder finds segments of log gid that have a folder of their own. Their
// numbers must not be those of other segments of the log.
func OpenFolder(files *Files, dir string, gid uint32, opt Options) (*Log, error) {
	l := &Log{files: files, dir: dir, gid: gid, opt: opt, fresh: true}
	ids, err := List(l.dir)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		l.segs = append(l.segs, l.newInfo(id))
		opt.Placement.Found(id, l.path(id))
	}
	l.measureFiles()
	l.sent.Store(l.Last())
	return l, nil
}

// Dir is the folder of log gid.
func Dir(root string, gid uint32) string {
	return filepath.Join(root, fmt.Sprintf("%08x", gid))
}

const suffix = ".seg"

// List returns the numbers of the segments in dir, ascending; none if there
// is no such folder.
func List(dir string) ([]uint32, error) {
	entries, err := os.ReadDir(dir)
	if os.IsNotExist(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var ids []uint32
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), suffix)
		if !ok {
			continue
		}
		id, err := strconv.ParseUint(name, 16, 32)
		if err != nil || id == 0 || len(name) != 8 {
			return nil, fmt.Errorf("%s: unexpected file among the segments; move it out of the data directory", filepath.Join(dir, e.Name()))
		}
		ids = append(ids, uint32(id))
	}
	slices.Sort(ids)
	return ids, nil
}

// Path is the file of segment id in the folder dir.
func Path(dir string, id uint32) string {
	return filepath.Join(dir, fmt.Sprintf("%08x%s", id, suffix))
}

func (l *Log) path(id uint32) string { return Path(l.dir, id) }

// Path is the file of segment id of this log.
func (l *Log) Path(id uint32) string { return l.path(id) }

// Folder is where the segments lie.
func (l *Log) Folder() string { return l.dir }

// Segments are the segments there are, ascending.
func (l *Log) Segments() []Info {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.segs)
}

// Last is the number of the newest segment, 0 if there is none.
func (l *Log) Last() uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.segs) == 0 {
		return 0
	}
	return l.segs[len(l.segs)-1].ID
}

// End is the end of what was written.
func (l *Log) End() Position { return l.end }

// Continue sets where the log goes on. fresh makes the next frame begin a new
// segment: what lies behind end is never overwritten.
func (l *Log) Continue(end Position, fresh bool) {
	l.end, l.fresh = end, fresh
}

// SetLast notes the last offset of segment id, learnt from entries or footer.
func (l *Log) SetLast(id uint32, last record.Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if info := l.find(id); info != nil {
		info.Last = max(info.Last, last)
	}
}

// find returns segment id, or nil; l.mu is held.
func (l *Log) find(id uint32) *Info {
	i, ok := slices.BinarySearchFunc(l.segs, id, func(s Info, id uint32) int { return cmp.Compare(s.ID, id) })
	if !ok {
		return nil
	}
	return &l.segs[i]
}

// wrote notes that the active segment reaches to end, and holds offsets up to last.
func (l *Log) wrote(end Position, last record.Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if info := l.find(end.Segment); info != nil {
		l.bytes += end.Offset - info.Bytes
		info.Last, info.Bytes, info.StateBytes = max(info.Last, last), end.Offset, l.active.stateBytes
	}
}

// All is above the number of every segment.
const All = math.MaxUint32

// SetSafe notes that the state frames of the segments up to number to are on disk.
func (l *Log) SetSafe(to uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.segs {
		l.segs[i].Safe = l.segs[i].Safe || l.segs[i].ID <= to
	}
}

// Unlink deletes the oldest segments as long as all of their batches lie
// below to, their numbers below keep, and a later segment is safe. The newest one
// stays, unless they are Stateless. A replay begins in the segment keep.
func (l *Log) Unlink(to record.Offset, keep uint32) (gone int, err error) {
	for {
		id, ok := l.oldestBelow(to, keep)
		if !ok {
			return gone, nil
		}
		if err := l.Delete(id); err != nil {
			return gone, err
		}
		gone++
	}
}

// Delete unlinks one segment, which nothing needs and to which nothing more is appended.
func (l *Log) Delete(id uint32) error {
	if err := Before(l.opt.Faults, OpUnlink, l.path(id)); err != nil {
		return err
	}
	// Not under l.mu: unlinking a large file is slow, and appends need the lock.
	if err := l.opt.Placement.Remove(l.path(id)); err != nil {
		return err
	}
	l.forget(id)
	return nil
}

// oldestBelow returns the oldest segment if Unlink may delete it.
func (l *Log) oldestBelow(to record.Offset, keep uint32) (id uint32, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.oldestMayGo() && l.segs[0].Last < to && l.segs[0].ID < keep {
		return l.segs[0].ID, true
	}
	return 0, false
}

// oldestMayGo reports whether there is an oldest segment whose state frame is not needed; l.mu is held.
func (l *Log) oldestMayGo() bool {
	return len(l.segs) > 0 && l.opt.Stateless || len(l.segs) > 1 && l.segs[1].Safe
}

// forget drops segment id after it was unlinked. Any earlier, a reader
// could reopen it, and the cached descriptor would keep its space allocated.
func (l *Log) forget(id uint32) {
	l.files.drop(l.gid, id)
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.segs) > 0 && l.segs[0].ID == id {
		l.bytes -= l.segs[0].Bytes
		l.segs, l.hole = l.segs[1:], 0
	} else if info := l.find(id); info != nil {
		l.bytes -= info.Bytes
		l.segs = slices.DeleteFunc(l.segs, func(s Info) bool { return s.ID == id })
	}
}

// Remove deletes the whole folder.
func (l *Log) Remove() error {
	err := l.opt.Placement.Remove(l.dir)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segs {
		l.files.drop(l.gid, s.ID)
	}
	l.segs, l.bytes, l.hole = nil, 0, 0
	return err
}
