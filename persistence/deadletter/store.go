package deadletter

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/persistence/encryption"
)

// Dir holds the queues within a data directory.
const Dir = "dead-letters"

const (
	extension    = ".jsonl"
	sourceSuffix = ".source" // a sink may have the same name
)

// Name identifies a queue. A sink group has the name of its first sink.
type Name struct {
	Agent, Component string
	Source           bool
}

// String is "AGENT/SINK" or "AGENT/SOURCE.source".
func (n Name) String() string {
	if n.Source {
		return n.Agent + "/" + n.Component + sourceSuffix
	}
	return n.Agent + "/" + n.Component
}

// Store is the queues of a data directory, also those of components that no longer run.
type Store struct {
	dir    string
	cipher *encryption.Cipher

	mu     sync.Mutex
	queues map[Name]*Queue // by file
	// files and names are inverse permutations, without the queues that have the file of their name.
	files, names map[Name]Name
}

// NewStore returns the queues of dataDir. cipher may be nil.
func NewStore(dataDir string, cipher *encryption.Cipher) *Store {
	return &Store{dir: filepath.Join(dataDir, Dir), cipher: cipher, queues: map[Name]*Queue{}}
}

// Queue returns the queue of a component, whether or not it has a file yet.
func (s *Store) Queue(name Name) *Queue {
	s.mu.Lock()
	file := cmp.Or(s.files[name], name)
	s.mu.Unlock()
	return s.InFile(file)
}

// SetFiles says which file each queue of a renamed component has. No two may have the same.
func (s *Store) SetFiles(files map[Name]Name) {
	names := map[Name]Name{}
	for name, file := range files {
		names[file] = name
	}
	// A file that nobody claims may bear the new name of a queue. It gets the name that became free.
	for name := range files {
		if _, claimed := names[name]; !claimed {
			free := name
			for files[free] != (Name{}) {
				free = files[free]
			}
			names[name] = free
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files, s.names = map[Name]Name{}, names
	for file, name := range names {
		s.files[name] = file
	}
}

// InFile is Queue by the name of the file, which a rename does not change.
func (s *Store) InFile(name Name) *Queue {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queues[name] == nil {
		s.queues[name] = Open(filepath.Join(s.dir, name.String()+extension), s.cipher)
	}
	return s.queues[name]
}

// Names lists the queues that have a file, in order.
func (s *Store) Names() []Name {
	files, _ := fs.Glob(os.DirFS(s.dir), "*/*"+extension) // only a bad pattern fails
	names := make([]Name, len(files))
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, file := range files {
		n := &names[i]
		n.Agent, n.Component, _ = strings.Cut(strings.TrimSuffix(file, extension), "/")
		n.Component, n.Source = strings.CutSuffix(n.Component, sourceSuffix)
		*n = cmp.Or(s.names[*n], *n)
	}
	slices.SortFunc(names, func(a, b Name) int {
		return cmp.Or(cmp.Compare(a.Agent, b.Agent), cmp.Compare(a.String()+extension, b.String()+extension))
	})
	return names
}

// RemoveLeftovers deletes the files of rewrites that a crash interrupted. No Rewrite may be open.
func (s *Store) RemoveLeftovers() {
	for _, name := range s.Names() {
		_ = os.Remove(s.Queue(name).path + TempSuffix) // the next rewrite reports what prevents this
	}
}

// Pin keeps every letter of dataDir in its file until unpin is first called: commits wait meanwhile.
// A backup needs that between its snapshot of the channels and its copy of the queues, or a
// redriven event could be in neither.
func Pin(dataDir string) (unpin func(), err error) {
	unpin, err = durable.LockDir(filepath.Join(dataDir, Dir), syscall.LOCK_SH)
	if errors.Is(err, fs.ErrNotExist) {
		return func() {}, nil
	}
	return unpin, err
}

// ErrPinned says that a Commit has stopped waiting for a Pin.
var ErrPinned = errors.New("stopped while waiting for a backup to end")

const (
	lockPoll = 10 * time.Millisecond
	// lockGrace lets a commit whose context has ended still wait for that of another queue.
	lockGrace = time.Second
)

// lockUnpinned takes the exclusive lock. It polls because flock cannot be interrupted, and a
// backup may hold the lock for as long as its client reads.
func lockUnpinned(ctx context.Context, dir string) (unlock func(), err error) {
	for began := time.Now(); ; time.Sleep(lockPoll) {
		unlock, err = durable.LockDir(dir, syscall.LOCK_EX|syscall.LOCK_NB)
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return unlock, err
		}
		if ctx.Err() != nil && time.Since(began) >= lockGrace {
			return nil, ErrPinned
		}
	}
}
