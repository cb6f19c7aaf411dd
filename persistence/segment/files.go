package segment

import (
	"container/list"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/health"
)

// Faults is asked before everything that changes the disk; an error makes the
// step fail without being tried. Production has none. Since it sees every
// step with its file, in order, tests use it as a log too.
type Faults interface {
	Before(op, path string) error
}

// The names of the steps.
const (
	OpWrite  = "segment.write"
	OpSync   = "segment.sync"
	OpCreate = "segment.create"
	OpDir    = "dir.sync"
	OpUnlink = "segment.unlink"
	OpPunch  = "segment.punch"
)

// Before asks f, which may be nil.
func Before(f Faults, op, path string) error {
	if f == nil {
		return nil
	}
	return f.Before(op, path)
}

// Files keeps the files of all logs open, as many as were used lately, so
// that ten thousand logs do not need ten thousand descriptors.
type Files struct {
	max  int
	made time.Time
	// cachedOnly: the system has refused a direct write.
	cachedOnly atomic.Bool
	zeroCopy   atomic.Bool
	verified   atomic.Int64 // bytes, by Pin

	mu    sync.Mutex
	open  map[fileKey]*file
	lru   *list.List // of *file, the least lately used in front
	drops uint64     // counts the calls of drop and Forget
	// staging has a token for each direct write in progress, by data disk; nil is the main one.
	staging map[*disks.Disk]chan struct{}
}

type fileKey struct {
	gid, segment uint32
	direct       bool // opened for writes that pass the page cache by
}

type file struct {
	*os.File
	key     fileKey
	refs    int
	place   *list.Element
	dropped bool // deleted: close when the last user is done
	placed  bool // it may be on a data disk
	view    view
}

// NewFiles keeps at most max files open, more only while more are in use.
func NewFiles(max int) *Files {
	return &Files{max: max, made: time.Now(), open: map[fileKey]*file{}, lru: list.New(), staging: map[*disks.Disk]chan struct{}{}}
}

func (s *Files) stagingOf(d *disks.Disk) chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.staging[d] == nil {
		s.staging[d] = make(chan struct{}, stagesMax)
	}
	return s.staging[d]
}

// acquire opens the file or finds it open; the caller gives it back.
func (s *Files) acquire(l *Log, segment uint32) (*file, error) {
	return s.acquireAs(l, fileKey{l.gid, segment, false})
}

func (s *Files) acquireAs(l *Log, key fileKey) (*file, error) {
	if err := l.opt.Placement.Failure(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.open[key] == nil {
		if err := s.openFile(l, key); err != nil {
			return nil, err
		}
	}
	f := s.open[key]
	f.refs++
	return f, nil
}

// openFile adds a file to those that are open. One that may be on a data disk is opened without s.mu,
// since that may hang, and is not added if it may have been deleted or moved meanwhile.
func (s *Files) openFile(l *Log, key fileKey) (err error) {
	flags := os.O_RDWR
	if key.direct {
		flags |= openDirect
	}
	f, drops := &file{key: key, placed: l.opt.Placement != nil}, s.drops
	if f.placed {
		s.mu.Unlock()
	}
	f.File, err = os.OpenFile(l.path(key.segment), flags, 0)
	if f.placed && errors.Is(err, syscall.EROFS) && !key.direct {
		f.File, err = os.Open(l.path(key.segment))
	}
	if f.placed {
		s.mu.Lock()
	}
	switch {
	case s.drops != drops || s.open[key] != nil:
		f.discard()
	case err != nil:
		return err
	default:
		s.open[key], f.place = f, s.lru.PushBack(f)
	}
	return nil
}

// discard closes f, without waiting for a data disk.
func (f *file) discard() {
	if f.placed {
		task.Go(health.StopNode, func() { _ = f.Close() })
	} else {
		_ = f.Close()
	}
}

func (s *Files) release(f *file) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.refs--
	if f.refs > 0 {
		return
	}
	if f.dropped {
		f.discard()
		return
	}
	s.lru.MoveToBack(f.place)
	for e := s.lru.Front(); e != nil && s.lru.Len() > s.max; {
		old := e.Value.(*file)
		e = e.Next()
		if old.refs == 0 {
			s.close(old)
		}
	}
}

func (s *Files) close(f *file) {
	s.lru.Remove(f.place)
	delete(s.open, f.key)
	f.discard()
}

// drop forgets a file that is about to be unlinked. Who reads it goes on: the
// bytes stay until the last descriptor is closed.
func (s *Files) drop(gid, segment uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drops++
	for _, direct := range []bool{false, true} {
		if f := s.open[fileKey{gid, segment, direct}]; f != nil {
			s.dropFile(f)
		}
	}
}

func (s *Files) dropFile(f *file) {
	if f.refs == 0 {
		s.close(f)
		return
	}
	f.dropped = true
	s.lru.Remove(f.place)
	delete(s.open, f.key)
}

// Forget drops every file of log gid.
func (s *Files) Forget(gid uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drops++
	for key, f := range s.open {
		if key.gid == gid {
			s.dropFile(f)
		}
	}
}

// Close closes every file.
func (s *Files) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.open {
		s.close(f)
	}
}
