// Package file has the file_roll and hdfs sinks: buckets, rolling, and the commit
// protocol that puts each record into a file exactly once.
package file

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
	"github.com/sluicehq/sluice/internal/task"
)

// files are the files of one sink, which grow only by commits: after a crash
// each is exactly as long as was committed together with the channel.
//
// A sink stages what one Deliver makes of its batch (begin, tail, finish) and
// then calls write, or undo where the batch cannot be written. What write has
// written the next Pending makes durable. The life of a file:
//
//	created empty → intent committed → bytes written → synced → its length
//	committed with the channel (once finished: also that it is being renamed)
//	→ renamed to its final name → forgotten
//
// At start a file that is longer than committed is cut, where what was cut off
// comes again, and what was in use gets its final name. Nothing is ever
// appended to a file of an earlier run.
//
// How bytes are kept, cut and renamed is the business of a Backend.
//
// begin, tail, finish, write, undo and Pending are called under a lock of the
// sink, one at a time. Pending's own methods may run beside them.
type files struct {
	filesOptions
	env     api.Env
	backend Backend // of new files
	stores  *stores
	stop    context.CancelFunc
	wake    chan struct{} // something is ready to be closed
	over    chan struct{} // closed when the closer has ended

	background *Background
	converter  *converter // of row files, which an earlier configuration may have left too
	repacker   *converter // of fragmented files
	stopping   sync.Once  // see stopBy

	unpublished atomic.Int64 // see hdfs.Unpublished

	// Of the sink's goroutine:
	touched []*file
	load    loadMeter

	closing sync.Mutex // one closes at a time; taken before mu

	mu      sync.Mutex
	next    uint64             // number of the next file's key
	live    map[*file]struct{} // all that are made and not yet ready
	dirty   []*file            // written since the last Pending
	ready   []*file            // finished and committed: to be closed
	lost    []*file            // whose records are to be written again
	gone    []string           // keys that the next state removes
	renamed []string           // the same, but only once names are synced

	unfinished    map[*file]standing // see files_unfinished.go
	standingOfNew standing
	changed       task.Broadcast // with unfinished
}

type filesOptions struct {
	// CloseTries is how often closing and renaming a file is tried, 0 for
	// ever, with RetryInterval between.
	CloseTries    int
	RetryInterval time.Duration
	// Rows says that new files are row files, and Suffix how their names end.
	Rows   bool
	Suffix string
	// DiscardEmpty has a recovery remove an empty file even if it was written under its final name.
	DiscardEmpty bool
	// OnUndo, unless nil, is called before a staged batch is dropped.
	OnUndo func()
}

// file is one file of a sink.
type file struct {
	set  *files
	key  string
	rec  Record
	name func() (path, final string) // of a file that is not made yet

	bucket  *bucket // of an hdfs sink
	refusal error   // why it was cancelled: see Screener

	packing format.Packing

	w    Writer // nil before it is made and after it is closed
	out  []byte // staged
	size int64  // bytes in the file
	// trailer is nil once it is written or lost; see files_trailer.go.
	trailer    func() []byte
	hasTrailer bool
	// before is the size when the staged batch began.
	before    int64
	touched   bool
	queued    bool // in dirty
	finished  bool // nothing more will be staged
	renaming  bool // that is committed
	givenUp   bool // has bytes that will not be committed and come again
	offered   bool // with env.Portable: a commit of it may have succeeded
	broken    bool // has bytes that do not count: only the next start may close it
	late      bool // of an earlier run, and not there yet: see LateCreator
	leftOpen  bool // the store was unavailable when it was closed
	committed int64
	staged    int64 // events of the staged batch
	counted   int64 // events in the committed bytes
	sum       Head  // the Record.Sum of the committed bytes
	holds     int   // Pendings not yet committed that have it
	tries     int
	busy      bool      // the last try met ErrBusy
	uploading bool      // the last try met ErrInProgress
	stalled   bool      // and api.ErrUnavailable
	notBefore time.Time // of the next try to close it
}

const fileKeyPrefix = "file/"

// The store takes 1 MiB at once, and a file's record takes some 400 bytes of
// that. One commit holds what was pending and the last batch, which can have a
// file for each of its records.
const (
	commitFiles = 800
	batchFiles  = 1000
	goneFiles   = 500 // whose records go
)

// full says that what is pending should be committed before there is more.
func (s *files) full() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.dirty) >= commitFiles
}

// openFiles opens the files of a sink at a location, and recovers what an earlier run
// left.
func openFiles(open Open, env api.Env, at Location, o filesOptions) (*files, error) {
	at.Replays, at.VerifyOnly, at.Log = env.Replays, env.VerifyOnly, env.Log
	at.Portable, at.StagingCipher, at.Lost = env.Portable, env.StagingCipher, env.Counters.Lost
	at.StagingDir, at.AdmitStaging, at.Background = env.StagingDir, env.AdmitStaging, newBackground(env)
	stores, err := openStores(open, at)
	if err != nil {
		return nil, err
	}
	if o.RetryInterval <= 0 {
		o.RetryInterval = 180 * time.Second
	}
	s := &files{filesOptions: o, env: env, backend: stores.backends[at.Store()], stores: stores, wake: at.Background.wake, over: make(chan struct{}),
		background: at.Background, live: map[*file]struct{}{}, unfinished: map[*file]standing{}}
	if _, err := s.rereader(Record{Store: at.Store()}); o.Rows && err != nil {
		s.stores.close()
		return nil, err
	}
	s.converter, s.repacker = newConverter(s, conversionsAtOnce), newConverter(s, repacksAtOnce)
	if err = s.attach(); err == nil {
		err = s.recover()
	}
	if err != nil {
		s.stores.close()
		return nil, err
	}
	for _, f := range s.ready {
		if !f.late {
			s.unfinished[f] = underway
		}
	}
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	go func() { defer env.Recover(); s.closer(ctx) }()
	return s, nil
}

// check says why files cannot be written or finished now.
func (s *files) check() error {
	if err := s.backend.Check(); err != nil {
		return err
	}
	return cmp.Or(s.converter.problem(), s.stores.earlierProblem())
}

// begin stages a new file. It is made by the next write, under the first of
// the names that name offers, one call after the other, of which both are
// free: path while it is written and final afterwards, below the directory.
// They may be the same.
func (s *files) begin(name func() (path, final string)) *file {
	f := &file{set: s, name: name}
	s.touch(f)
	return f
}

func (s *files) touch(f *file) {
	if !f.touched {
		f.touched, f.before = true, f.size
		s.touched = append(s.touched, f)
	}
}

// tail is the staging buffer of f, to be appended to:
//
//	out := f.tail()
//	*out = append(*out, …)
func (f *file) tail() *[]byte {
	f.set.touch(f)
	return &f.out
}

// cancel takes a file back that is staged and not made yet.
func (f *file) cancel() {
	if f.w == nil {
		f.out, f.finished = nil, true
		f.set.touched = slices.DeleteFunc(f.set.touched, func(o *file) bool { return o == f })
	}
}

// deleted reports, and logs, that somebody has removed the open file. What is written to
// it from then on would be lost.
func (f *file) deleted() bool {
	if f.w == nil || !f.w.Deleted() {
		return false
	}
	f.set.env.Log.Warn("file was deleted while it was being written; starting a new one", "file", f.rec.location())
	return true
}

// finish says that nothing more will be staged for f. It is closed, and
// renamed, when all of it is committed.
func (f *file) finish() {
	s := f.set
	s.mu.Lock()
	defer s.mu.Unlock()
	f.finished = true
	if s.settle(f) {
		s.poke()
	}
}

// settle makes f ready to be closed once nothing is missing. Under mu.
func (s *files) settle(f *file) bool {
	if !f.finished || f.touched || f.queued || f.broken || f.holds > 0 || f.w == nil || f.committed != f.size {
		return false
	}
	delete(s.live, f)
	s.ready = append(s.ready, f)
	return true
}

// poke wakes the closer.
func (s *files) poke() { task.Notify(s.wake) }

// keyNumber is the number in a file's key.
func keyNumber(key string) (uint64, bool) {
	text, ok := strings.CutPrefix(key, fileKeyPrefix)
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseUint(text, 10, 64)
	return n, err == nil
}
