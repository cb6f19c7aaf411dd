package taildir

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const (
	byteOffsetHeader = "byteoffset" // Flume's name
	// gather is how long lines that come one by one may be gathered.
	gather = 5 * time.Millisecond
	// lookInterval is how often directories are looked at while files are read
	// or the channel is full, lest a file comes and goes unseen.
	lookInterval = time.Second
)

// taildir follows the files of directories. One goroutine does everything but
// the emitting, so that it keeps an eye on the directories while the channel
// is full.
type taildir struct {
	api.Problems
	api.Readiness
	log      *slog.Logger
	counters *api.Counters
	compat   bool
	lastRun  bool // the source will never run again, so no line may wait for its end

	groups         []*tailGroup
	batchSize      int
	turnMax        int64 // batches of one file before the next has its turn
	skipToEnd      bool
	byteOffset     bool
	fileHeaderKey  string // "" for none
	idle           time.Duration
	backoffStep    time.Duration
	backoffMax     time.Duration
	cachedMatching bool
	text           *textReader
	copies         *copyFinder

	batchWait    time.Duration
	batchWaitSet bool                        // by the user
	checkpoints  map[string][]api.Checkpoint // as of the start

	dir             string // the source's own folder
	positionFile    string
	positionSetting string // see chosenPositionFile
	claim           claim
	writeEvery      time.Duration

	stored     storedIndex // until their file is found
	carried    carriedEnds
	passed     []api.Checkpoint      // that a crash kept from being stored; see withCarried
	ended      []endedStream         // of truncated files, until they can be forgotten
	lives      map[uint64]int        // by inode: the first generation that no stream of an earlier run has
	listed     map[uint64][]position // the position file's entries by inode
	listedAt   int64                 // when that file was written, as a birth
	precedence precedence            // of those entries
	resumed    bool                  // this is not the first start
	book       *positionBook

	opened   int // files
	openMax  int
	files    map[fileio.FileID]*tailFile
	order    []*tailFile // oldest change first
	byPath   map[string]*tailFile
	inodes   inodeIndex // as of the last listing
	schedule tailSchedule
	verifier verifier
	watch    *tailWatch
	relist   bool      // a name came or went
	started  time.Time // when everything had been listed for the first time
	lastLook time.Time
	polls    int       // in a row that found nothing
	lastWake time.Time // by an event
	digits   []byte    // of a header

	progress progress

	patterns      []string // of the groups
	backlog       backlog
	backlogWriter backlogWriter
	backlogStale  bool // an earlier release has run since it was saved
	rotations     rotations
	recovering    *tailFile // the copy that is being read, if any
	losses        losses

	pollNow    chan struct{}
	flushLines chan struct{}
	emits      chan emission
	again      *time.Ticker // of send; stopped unless that waits
}

// emission is a batch on its way to Emit.
type emission struct {
	batch *record.Slab
	at    api.Checkpoint
}

func New(settings topologies.Settings, env api.Env) (api.Source, error) {
	t, err := readTaildir(settings, env)
	if err != nil {
		return nil, err
	}
	if !env.ValidateOnly {
		t.load(env)
	}
	return t, nil
}

// readTaildir checks the settings. It touches no file.
func readTaildir(settings topologies.Settings, env api.Env) (*taildir, error) {
	t := &taildir{
		log:            env.Log,
		counters:       env.Counters,
		dir:            env.Dir,
		compat:         env.Compat,
		batchSize:      max(1, settings.Int("batchSize")),
		batchWait:      settings.Duration(kinds.BatchDuration),
		batchWaitSet:   settings.Has(kinds.BatchDuration),
		checkpoints:    env.Checkpoints,
		turnMax:        settings.Int64("maxBatchCount"),
		skipToEnd:      settings.Bool("skipToEnd"),
		byteOffset:     settings.Bool("byteOffsetHeader"),
		idle:           period.IdleFiles.Of(settings.Duration("idleTimeout")),
		backoffStep:    settings.Duration("backoffSleepIncrement"),
		backoffMax:     settings.Duration("maxBackoffSleep"),
		cachedMatching: settings.Bool("cachePatternMatching"),
		text:           newTextReader(settings, env),
		copies:         newCopyFinder(settings),
		stored:         newStoredIndex(),
		backlog:        backlog{streams: map[string]*extent{}},
		carried:        carriedEnds{},
		inodes:         inodeIndex{},
		writeEvery:     settings.Duration("writePosInterval"),
		lives:          map[uint64]int{},
		openMax:        openLimit(),
		files:          map[fileio.FileID]*tailFile{},
		byPath:         map[string]*tailFile{},
		emits:          make(chan emission, 1),
		flushLines:     make(chan struct{}, 1),
		pollNow:        make(chan struct{}, 1),
	}
	t.text.quoteWait = t.idle
	if settings.Bool("fileHeader") {
		t.fileHeaderKey = settings.String("fileHeaderKey")
	}
	if t.turnMax <= 0 {
		t.turnMax = math.MaxInt64
	}
	names := slices.DeleteFunc(settings.List("filegroups"), func(name string) bool { return settings.String("filegroups."+name) == "" })
	if len(names) == 0 {
		settings.Fail("filegroups", "no file group has a path: set filegroups.<name>")
		return nil, settings.Err()
	}
	for _, name := range names {
		g, err := newTailGroup(settings, name, env)
		if err != nil {
			return nil, err
		}
		g.problems = &t.Problems
		t.groups = append(t.groups, g)
		t.patterns = append(t.patterns, settings.String("filegroups."+name))
	}
	path, err := expandHome(settings.String("positionFile"))
	if err != nil {
		return nil, fmt.Errorf("%s: positionFile: %w", settings.Name(), err)
	}
	t.positionFile = path
	t.positionSetting = chosenPositionFile(settings.String("positionFile"), env)
	return t, settings.Err()
}

func (t *taildir) Settled(at api.Checkpoint) {
	t.backlog.settle(at)
	t.book.settle(at)
}

func (t *taildir) Run(ctx context.Context, out api.Out) error {
	if j := t.text.container; j != nil {
		j.FitBatch(batching.Fit(out, math.MaxInt))
	}
	defer t.claim.hold()()
	t.watch = newTailWatch(t.log)
	defer t.watch.close()
	defer t.closeAll()
	stop, done := make(chan struct{}), make(chan struct{}, 2)
	beside := func(do func()) {
		go func() {
			defer api.Recover(ctx)
			defer func() { done <- struct{}{} }()
			do()
		}()
	}
	beside(func() { t.emitAll(ctx, out) })
	beside(func() { t.book.run(stop) })
	err := t.follow(ctx)
	if t.backlogWriter.loaded {
		_ = t.list() // for the last sizes
	}
	close(t.emits)
	close(stop)
	<-done
	<-done
	t.closeBacklog()
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// emitAll hands the batches on in order, and drops them once ctx has ended:
// they are read again at the next start.
func (t *taildir) emitAll(ctx context.Context, out api.Out) {
	merger := t.startMerger(ctx, out)
	defer merger.Close(ctx)
	for e := range t.emits {
		if merger.Emit(ctx, e.batch, e.at) != nil {
			for e := range t.emits {
				e.batch.Release()
			}
			return
		}
	}
}

// startMerger lets lines wait after they are read, not before: their file may be truncated meanwhile.
func (t *taildir) startMerger(ctx context.Context, out api.Out) *batching.Merger {
	m := &batching.Merger{Size: batching.Fit(out, t.batchSize), Stored: t.checkpoints}
	if d, ok := out.(batching.Durability); t.batchWaitSet || ok && d.Durable() {
		m.Wait = t.batchWait
	}
	m.Out = func(ctx context.Context, batch *record.Slab, at api.Checkpoint) error {
		t.book.taking()
		if err := out.Emit(ctx, batch, at); err != nil {
			t.book.refused()
			return err
		}
		t.progress.took(at)
		t.backlog.update(at.Stream, func(e *extent) { e.taken = int64(at.Pos) })
		return nil
	}
	m.Start(ctx)
	return m
}

// follow reads whatever there is, and waits for more, until ctx ends.
func (t *taildir) follow(ctx context.Context) error {
	if err := t.start(ctx); err != nil {
		return err
	}
	for ctx.Err() == nil {
		read := false
		t.verifySome(time.Now())
		t.text.waiting.wakeDue(&t.schedule)
		for _, f := range t.schedule.round() {
			if ctx.Err() != nil {
				return nil
			}
			if !f.dirty {
				continue
			}
			n, err := t.turn(ctx, f, false)
			if err != nil {
				return err
			}
			read = read || n > 0
		}
		if err := t.retire(ctx); err != nil {
			return err
		}
		if err := t.forgetEnded(ctx); err != nil {
			return err
		}
		if err := t.catchUp(ctx); err != nil {
			return err
		}
		if t.copies.takeUrgent() || read {
			t.polls = 0
			if t.lookDue(t.relist) {
				if err := t.look(ctx, false); err != nil {
					return err
				}
			}
			if len(t.schedule.due) > 0 {
				continue
			}
		}
		if err := t.wait(ctx); err != nil {
			return err
		}
	}
	return nil
}

// send puts a batch on its way. While that takes long it looks after the
// directories.
func (t *taildir) send(ctx context.Context, batch *record.Slab, at api.Checkpoint) error {
	t.backlog.sending(at, batch.Len())
	select {
	case t.emits <- emission{batch, at}:
		return nil
	default:
	}
	if t.again == nil {
		t.again = time.NewTicker(lookInterval)
	} else {
		t.again.Reset(lookInterval)
	}
	defer t.again.Stop()
	for {
		select {
		case t.emits <- emission{batch, at}:
			return nil
		case <-ctx.Done():
			batch.Release()
			return ctx.Err()
		case <-t.again.C:
			t.rotations.blocked = time.Now()
			// What came since is opened: it may be deleted or renamed before the
			// channel takes anything again.
			if t.lookDue(true) {
				_ = t.list()
				t.checkRotations(ctx)
				t.noteBacklog(0)
			}
		}
	}
}

// turn reads f until its end or until the next file has its turn, and says how
// many records there were. With flush a last line without newline counts.
func (t *taildir) turn(ctx context.Context, f *tailFile, flush bool) (read int, err error) {
	if f.dirty = false; f.kept() {
		return 0, t.flushWaiting(ctx, f)
	}
	defer func() {
		t.schedule.rested(f)
		t.noteTurn(f)
		t.verifier.add(f)
		if !f.dirty {
			f.gzip.release()
		}
		if f.f != nil {
			t.schedule.retireBy(f.quietSince().Add(t.idle))
		}
	}()
	idleSize := f.size
	if ok, err := t.ready(ctx, f); !ok || err != nil {
		return 0, err
	}
	flush = flush && f.size == idleSize || f.isCutCopy()
	t.backlog.grew(f.stream, f.size, f.print)
	if t.text.container != nil {
		f.container.Update(f.path) // the container may be removed while its last event waits
	}
	timedOut := t.text.waiting.timedOut(f)
	for n := int64(0); ; n++ {
		if n >= t.turnMax {
			t.schedule.wake(f)
			return read, nil
		}
		if err := t.text.skipHole(f); err != nil {
			t.failed(f, "read", err)
			return read, nil
		}
		from := f.pos
		batch, cut, err := t.text.next(ctx, f, t.batchSize, flush, timedOut)
		if err != nil && ctx.Err() != nil {
			return read, ctx.Err()
		}
		if err != nil {
			t.failed(f, "read", err)
			return read, nil
		}
		t.recovered(f)
		if batch == nil {
			f.wholeLines = f.wholeLines || !flush && !f.endsInLine()
			return read, nil
		}
		if f.outgrown(t.backlog.get(f.stream).identity, from) || t.text.holeGrew(f, from) {
			batch.Release()
			f.distrust() // the next look begins it anew
			t.schedule.wake(f)
			return read, nil
		}
		if cut {
			t.counters.Truncated.Add(1)
			t.log.Warn("line exceeds the size limit; splitting it into several events", "file", f.path, "at", from, "bytes", batching.LineMax)
		}
		f.grew = time.Now()
		batch.SetTime(f.grew.UnixMilli())
		t.dress(batch, f, from)
		read += batch.Len()
		if err := t.sendRead(ctx, batch, f); err != nil {
			return read, err
		}
		if t.lookDue(false) {
			if err := t.look(ctx, false); err != nil {
				return read, err
			}
		}
	}
}

// sendRead sends the batch that was just read from f, and ends what waited before it.
func (t *taildir) sendRead(ctx context.Context, batch *record.Slab, f *tailFile) error {
	old, continued := t.text.predecessor, t.text.continued
	if old != nil && !continued && old.kept() {
		if err := t.flushWaiting(ctx, old); err != nil {
			batch.Release()
			return err
		}
	}
	if !continued {
		old = nil
	}
	return t.sendCarried(ctx, batch, f.markSent(), old)
}

// dress gives the records their headers.
func (t *taildir) dress(batch *record.Slab, f *tailFile, from int64) {
	batch.SetOrigin(f.path)
	if t.byteOffset {
		for i := range batch.Len() {
			t.digits = strconv.AppendInt(t.digits[:0], from+int64(f.starts[i]), 10)
			batch.SetHeader(i, byteOffsetHeader, t.digits)
		}
	}
	if t.text.container != nil {
		f.container.Update(f.path)
		f.container.SetHeaders(batch)
	}
	for _, h := range f.group.headers {
		batch.SetCommon(h.key, []byte(h.value))
	}
	if t.fileHeaderKey != "" {
		batch.SetCommon(t.fileHeaderKey, []byte(f.path))
	}
}

func (f *tailFile) checkpoint() api.Checkpoint {
	return api.Checkpoint{Stream: f.stream, Pos: uint64(f.pos), Data: f.checkpointData()}
}

func (t *taildir) failed(f *tailFile, doing string, err error) {
	t.counters.EventReadFail.Add(1)
	if !f.failing {
		f.failing = true
		t.Report(f.emptyName(), err)
		t.log.Error("cannot read file; retrying", "file", f.path, "doing", doing, "err", err)
	}
}

func (t *taildir) recovered(f *tailFile) {
	if f.failing {
		f.failing = false
		t.Report(f.emptyName(), nil)
	}
}

func (t *taildir) hasLeft(f *tailFile) bool { return t.files[f.id] != f }

func (t *taildir) closeAll() {
	for _, f := range t.files {
		f.close()
	}
}
