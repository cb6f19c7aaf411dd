// Package spooldir is the spooldir source: it reads finished files from a directory,
// then renames, deletes or tracks them.
package spooldir

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/actors/source/internal/deserializer"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/actors/source/internal/wait"
	"github.com/sluicehq/sluice/actors/source/internal/writers"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// spooldir takes finished files out of a directory, one at a time. Run's
// goroutine reads; the keeper marks files as done once their last batch is
// settled, and keeps Flume's file of progress up to date.
type spooldir struct {
	api.Problems
	api.Readiness
	log      *slog.Logger
	counters *api.Counters
	compat   bool

	dir        string // absolute, as trackerDir
	trackerDir string
	suffix     string
	include    interceptor.Matcher
	ignore     interceptor.Matcher
	delete     bool // files that are done
	track      bool // by a marker in trackerDir, not by a name
	recursive  bool
	links      linkPolicy
	order      string
	pollDelay  time.Duration
	pollNow    chan struct{}
	quiet      time.Duration // see awaitWriters
	batchSize  int
	fileHeader string // "" for none
	baseHeader string
	read       *deserializer.Deserializing
	claim      claim

	stored    map[string][]api.Checkpoint
	begun     map[string]bool   // the streams that were stored when the source was made
	byContent map[string]string // the same, by withoutInode
	ended     map[string]int    // those of them that came to an end, and how often
	meta      flumeMeta         // what Flume has written since
	wrote     *fileio.OwnWrites
	root      *os.Root
	list      spoolList
	watch     *writers.Watch
	backlog   backlog

	tracker        fileio.Presence
	trackerDeleted bool // before this run
	lastFinished   completion

	marks       markLog         // the keeper's
	metaWritten flumeMeta       // the keeper's
	changed     map[string]bool // directories to be synced; the keeper's

	mu          sync.Mutex
	files       map[string]*spoolFile   // by stream: read, and not yet done with
	named       map[string][]*spoolFile // the same, by name
	unconfirmed map[string]*receipt     // by name; see unconfirmedDir
	done        []*spoolFile            // settled, to be marked
	at          flumeMeta               // settled progress
	emitted     int                     // batches
	settled     int
	stopped     bool
	kick        chan struct{}
	marked      map[string]bool // streams that the keeper was done with lately
	odd         map[string]bool // what has been said once
	fatal       chan error      // with Flume's defects: the source ends
}

// spoolFile is a file in the directory. Its stream names exactly this content:
// another under the same name is another stream.
type spoolFile struct {
	rel    string // below the directory
	id     fileio.FileID
	size   int64
	mtime  time.Time
	link   bool // rel is a symbolic link; id, size and mtime are its target's
	stream string
	last   api.Checkpoint // emitted
	aside  error          // why it cannot be done with

	receipt *receipt // of what was delivered of it earlier; nil: nothing
	sum     uint32   // see contentSum; known once it is read
	unknown bool     // whether it has a writer, when it is done
	movedTo string   // its name while it is being marked; "" is rel

	completion completion // zero until this run has finished it
	readBytes  int64      // that Emit has taken; guarded by spooldir.mu
}

// spoolData is what a checkpoint remembers besides the position.
type spoolData struct {
	Flume int64  `json:"flume,omitempty"` // where Flume would go on, unless it is the position; -1 is 0
	Done  bool   `json:"done,omitempty"`  // everything was read
	Aside bool   `json:"aside,omitempty"` // it could not be read, or not be moved
	Sum   uint32 `json:"sum,omitempty"`   // see contentSum

	Completion completion `json:"completion,omitzero"` // with Done or Aside
}

// byteOffset is where in the file a checkpoint at pos lies.
func (d spoolData) byteOffset(pos uint64) int64 {
	if d.Flume != 0 {
		return max(d.Flume, 0)
	}
	return int64(pos)
}

// furthest returns the last of a stream's checkpoints.
func furthest(at []api.Checkpoint) (pos uint64, d spoolData) {
	last := at[len(at)-1]
	_ = json.Unmarshal(last.Data, &d) // it may have none
	return last.Pos, d
}

func New(settings topologies.Settings, env api.Env) (api.Source, error) {
	s := &spooldir{
		log:         env.Log,
		counters:    env.Counters,
		compat:      env.Compat,
		dir:         settings.String("spoolDir"),
		suffix:      settings.String("fileSuffix"),
		recursive:   settings.Bool("recursiveDirectorySearch"),
		links:       readLinkPolicy(settings),
		order:       strings.ToLower(settings.String("consumeOrder")),
		pollDelay:   settings.Duration("pollDelay"),
		pollNow:     make(chan struct{}, 1),
		quiet:       settings.Duration("quietPeriod"),
		named:       map[string][]*spoolFile{},
		unconfirmed: map[string]*receipt{},
		batchSize:   max(1, settings.Int("batchSize")),
		stored:      map[string][]api.Checkpoint{},
		begun:       map[string]bool{},
		byContent:   map[string]string{},
		ended:       map[string]int{},
		marked:      map[string]bool{},
		changed:     map[string]bool{},
		odd:         map[string]bool{},
		files:       map[string]*spoolFile{},
		kick:        make(chan struct{}, 1),
		fatal:       make(chan error, 1),
	}
	if s.dir == "" {
		settings.Fail("spoolDir", "is missing: set the directory to read")
	}
	var err error
	if s.dir, err = filepath.Abs(s.dir); err != nil {
		settings.Fail("spoolDir", err.Error())
	}
	if s.suffix == "" {
		settings.Fail("fileSuffix", "must not be empty: completed files are renamed with it")
	}
	if strings.ContainsAny(s.suffix, "/\x00") || len(s.suffix) > 250 {
		settings.Fail("fileSuffix", "must be at most 250 bytes, without a slash or NUL")
	}
	s.trackerDir = filepath.Clean(settings.String("trackerDir"))
	if !filepath.IsAbs(s.trackerDir) {
		s.trackerDir = filepath.Join(s.dir, s.trackerDir)
	}
	s.delete = oneOf(settings, "deletePolicy", "never", "immediate") == "immediate"
	s.track = oneOf(settings, "trackingPolicy", "rename", "tracker_dir") == "tracker_dir"
	oneOf(settings, "consumeOrder", "oldest", "youngest", "random")
	if settings.Bool("fileHeader") {
		s.fileHeader = settings.String("fileHeaderKey")
	}
	if settings.Bool("basenameHeader") {
		s.baseHeader = settings.String("basenameHeaderKey")
	}
	s.include = fileio.NamePattern(settings, "includePattern")
	s.ignore = fileio.NamePattern(settings, "ignorePattern")
	if s.read, err = deserializer.NewDeserializing(settings); err != nil {
		return nil, err
	}
	if err := settings.Err(); err != nil {
		return nil, err
	}
	for stream, at := range env.Checkpoints {
		if len(at) > 0 {
			s.stored[stream], s.begun[stream] = at, true
			s.byContent[withoutInode(stream)] = stream
		}
	}
	s.claim = claim{
		Source: env.Agent + "." + env.Name, PID: os.Getpid(), Dir: s.dir, Suffix: s.suffix, Recursive: s.recursive, Markers: s.usesMarkers(),
		Include: settings.String("includePattern"), Ignore: settings.String("ignorePattern"),
	}
	s.wrote = fileio.OpenOwnWrites(env.Dir, "spooldir-meta.sha256")
	s.tracker = fileio.NewPresence(env.Dir, filepath.Dir(s.trackerDir), s.trackerDir)
	s.marks.path = filepath.Join(env.Dir, "spooldir-marked.json")
	s.lastFinished.Run = rand.Int64()
	return s, nil
}

// oneOf reads a property that has to be one of some words, in any case.
func oneOf(settings topologies.Settings, name string, words ...string) string {
	text := settings.String(name)
	for _, w := range words {
		if strings.EqualFold(text, w) {
			return w
		}
	}
	settings.Fail(name, fmt.Sprintf("%q is not one of %s", text, strings.Join(words, ", ")))
	return words[0]
}

func (s *spooldir) Run(ctx context.Context, out api.Out) error {
	stopJava, err := s.read.Start(ctx, s.log)
	if err != nil {
		return err
	}
	defer stopJava()
	if err := s.prepare(); err != nil {
		return err
	}
	unlock, err := s.lockClaim()
	if err != nil {
		return errors.Join(err, s.root.Close())
	}
	defer unlock()
	s.watch = writers.NewWatch(s.wanted)
	defer s.watch.Close()
	defer wait.Background(ctx, s.watchBacklog)()
	stop, done := make(chan struct{}), make(chan struct{})
	keeping, cancel := context.WithCancel(ctx)
	go func() { defer api.Recover(ctx); defer close(done); s.keep(keeping, out, stop) }()
	err = s.readFiles(ctx, out)
	cancel()
	close(stop)
	<-done
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// prepare sees that the directory can be used.
func (s *spooldir) prepare() (err error) {
	if s.root, err = os.OpenRoot(s.dir); err != nil {
		return fmt.Errorf("spoolDir: %w", fileio.MissingDir(s.dir, err))
	}
	defer func() {
		if err != nil {
			s.root.Close()
		}
	}()
	if err := s.makeTrackerDir(); err != nil {
		return fmt.Errorf("trackerDir: %w", err)
	}
	if !s.track {
		if err := s.canary(); err != nil {
			return fmt.Errorf("cannot create and delete files in spoolDir: %w", err)
		}
	}
	if err := s.loadUnconfirmed(); err != nil {
		return fmt.Errorf("trackerDir: %w", err)
	}
	meta, foreign := loadFlumeMeta(s.metaPath(), s.wrote, s.log)
	if foreign {
		s.meta = meta
	}
	return nil
}

func (s *spooldir) metaPath() string { return filepath.Join(s.trackerDir, flumeMetaName) }

// canary tries what will have to be done with files.
func (s *spooldir) canary() error {
	f, err := os.CreateTemp(s.dir, "flume-spooldir-perm-check-*.canary")
	if err != nil {
		return err
	}
	_, err = f.WriteString("may files be made and deleted here?\n")
	return errors.Join(err, f.Close(), os.Remove(f.Name()))
}

var _ finish.Poller = (*spooldir)(nil)

// PollNow ends the current or the next pollDelay; see source.Ref.
func (s *spooldir) PollNow() { task.Notify(s.pollNow) }

// readFiles reads one file after the other until ctx ends.
func (s *spooldir) readFiles(ctx context.Context, out api.Out) error {
	for first := true; ; first = false {
		select {
		case err := <-s.fatal:
			return err
		case <-ctx.Done():
			return nil
		default:
		}
		f, err := s.nextFile()
		if err != nil {
			return err
		}
		if first {
			s.SetReady()
			if err := s.dropOverridden(ctx, out); err != nil {
				return err
			}
			if err := s.forgetMissing(ctx, out); err != nil {
				return err
			}
		}
		s.backlog.empty.Store(f == nil && len(s.list.streams) == 0)
		if f == nil {
			select {
			case err := <-s.fatal:
				return err
			case <-ctx.Done():
				return nil
			case <-s.pollNow:
			case <-time.After(max(s.pollDelay, time.Millisecond, s.list.rest)):
			}
			continue
		}
		if err := s.readFile(ctx, out, f); err != nil {
			return err
		}
	}
}

// forgetMissing drops what is stored of files that are not there any more:
// they were marked as done, or somebody took them away.
func (s *spooldir) forgetMissing(ctx context.Context, out api.Out) error {
	var missing []string
	dirs := map[string]bool{}
	for stream := range s.stored {
		if !s.list.streams[stream] { // it begins with the file's path
			missing = append(missing, stream)
			dirs[filepath.Dir(filepath.Join(s.dir, stream))] = true
			dirs[filepath.Dir(filepath.Join(s.trackerDir, stream))] = true
		}
	}
	if !s.synced(dirs) {
		return nil
	}
	for _, stream := range missing {
		delete(s.stored, stream)
		// Anew, or the channels would skip the file if it were put back during this run.
		if err := s.emit(ctx, out, record.NewSlab(0), api.Checkpoint{Stream: stream, Gone: true, Anew: true}); err != nil {
			return err
		}
	}
	return nil
}

// oddMax bounds how much is remembered of what was said.
const oddMax = 100_000

// once logs what need not be said twice.
func (s *spooldir) once(key, text string, args ...any) {
	s.mu.Lock()
	said := s.odd[key]
	if !said && len(s.odd) >= oddMax {
		clear(s.odd)
	}
	s.odd[key] = true
	s.mu.Unlock()
	if !said {
		s.log.Warn(text, args...)
	}
}
