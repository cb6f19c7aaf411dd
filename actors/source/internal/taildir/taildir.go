package taildir

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const (
	// gather is how long lines that come one by one may be gathered.
	gather = 5 * time.Millisecond
	// lookInterval is how often directories are looked at while files are read
	// or the channel is full, lest a file comes and goes unseen.
	lookInterval = time.Second
)

// taildir is the source: it gives the files their turns, and runs its parts in order. The package's
// comment lists them.
//
// All of it belongs to the goroutine of Run, except backlog, progress, losses, the position file's
// writer and the emitter's queue, which synchronize themselves.
type taildir struct {
	api.Problems
	api.Readiness
	log      *slog.Logger
	counters *api.Counters

	batchSize int
	// turnMax is how many batches a file yields before the next has its turn, so that a busy log
	// does not starve the others.
	turnMax int64
	// A wait lasts backoffStep for each poll in a row that found nothing, up to backoffMax.
	backoffStep, backoffMax time.Duration
	copies                  copyPolicy
	idle                    *idlePolicy

	backlog       *backlog
	finished      *finishedLogs
	positions     *positions
	progress      *progress
	losses        *losses
	files         *fileSet
	finder        *copyFinder
	rotations     *rotations
	backlogWriter *backlogWriter
	text          *textReader
	emitter       *emitter
	recovery      *recovery
	verifier      verifier

	polls    int       // in a row that found nothing
	lastWake time.Time // when an event of the kernel last ended a wait

	// Requests of other goroutines, which wait takes up.
	pollNow, flushLines chan struct{}
}

var (
	_ finish.LineFlusher = (*taildir)(nil)
	_ finish.LineLoser   = (*taildir)(nil)
	_ finish.Poller      = (*taildir)(nil)
)

// New checks the settings and, unless it only validates, loads the stored positions.
func New(settings topologies.Settings, env api.Env) (api.Source, error) {
	t, err := newTaildir(settings, env)
	if err != nil {
		return nil, err
	}
	if !env.ValidateOnly {
		t.load(env)
	}
	return t, nil
}

// newTaildir checks the settings and builds the parts, each after those that it uses. It touches no file.
func newTaildir(settings topologies.Settings, env api.Env) (*taildir, error) {
	t := &taildir{
		log:         env.Log,
		counters:    env.Counters,
		batchSize:   max(1, settings.Int("batchSize")),
		turnMax:     settings.Int64("maxBatchCount"),
		idle:        &idlePolicy{timeout: period.IdleFiles.Of(settings.Duration("idleTimeout"))},
		backoffStep: settings.Duration("backoffSleepIncrement"),
		backoffMax:  settings.Duration("maxBackoffSleep"),
		text:        newTextReader(settings, env),
		copies:      newCopyPolicy(settings),
		backlog:     &backlog{streams: map[string]*extent{}},
		finished:    &finishedLogs{path: filepath.Join(env.Dir, finishedFile)},
		flushLines:  make(chan struct{}, 1),
		pollNow:     make(chan struct{}, 1),
	}
	t.text.quoteWait = t.idle.timeout
	if t.turnMax <= 0 {
		t.turnMax = math.MaxInt64
	}
	groups, patterns, err := newFileGroups(settings, env, &t.Problems)
	if err != nil {
		return nil, err
	}
	if t.positions, err = newPositions(settings, env, t.copies, groups, t.backlog); err != nil {
		return nil, err
	}
	skipToEnd := t.positions.skipToEnd
	t.losses = &losses{log: t.log, counters: t.counters, problems: &t.Problems, backlog: t.backlog}
	t.progress = &progress{groups: groups, positions: t.positions}
	t.files = &fileSet{
		log: t.log, counters: t.counters, problems: &t.Problems,
		compat: env.Compat, skipToEnd: skipToEnd, cachedMatching: settings.Bool("cachePatternMatching"),
		containerLogs: t.text.container != nil, copies: t.copies, idle: t.idle, openMax: openLimit(),
		groups: groups, backlog: t.backlog, positions: t.positions, progress: t.progress, losses: t.losses,
		byID: map[fileio.FileID]*tailFile{}, byPath: map[string]*tailFile{}, inodes: inodeIndex{},
	}
	t.finder = &copyFinder{
		copies: t.copies,
		groups: groups, backlog: t.backlog, finished: t.finished, positions: t.positions, files: t.files,
	}
	t.rotations = &rotations{
		log: t.log, dir: env.Dir, skipToEnd: skipToEnd,
		groups: groups, backlog: t.backlog, finished: t.finished, positions: t.positions, losses: t.losses,
		files: t.files, finder: t.finder,
		persist: func() { t.backlogWriter.save(saveState) },
	}
	t.backlogWriter = &backlogWriter{
		log: t.log, dir: env.Dir, patterns: patterns,
		groups: groups, backlog: t.backlog, finished: t.finished, positions: t.positions, files: t.files, rotations: t.rotations,
	}
	t.emitter = &emitter{
		counters: t.counters, batchSize: t.batchSize, idle: t.idle,
		batchWait: settings.Duration(kinds.BatchDuration), batchWaitSet: settings.Has(kinds.BatchDuration),
		byteOffset: settings.Bool("byteOffsetHeader"),
		groups:     groups, backlog: t.backlog, positions: t.positions, progress: t.progress, text: t.text,
		whileBlocked: t.whileBlocked,
		queue:        make(chan emission, 1), carried: carriedEnds{},
	}
	if settings.Bool("fileHeader") {
		t.emitter.fileHeaderKey = settings.String("fileHeaderKey")
	}
	t.recovery = &recovery{
		log: t.log, counters: t.counters, batchSize: t.batchSize, copies: t.copies, idle: t.idle,
		groups: groups, backlog: t.backlog, positions: t.positions, progress: t.progress, losses: t.losses,
		files: t.files, finder: t.finder, rotations: t.rotations, text: t.text, emitter: t.emitter,
	}
	return t, settings.Err()
}

func (t *taildir) Settled(at api.Checkpoint) {
	t.backlog.ack(at)
	t.positions.writer.ack(at)
}

func (t *taildir) Run(ctx context.Context, out api.Out) error {
	if j := t.text.container; j != nil {
		j.FitBatch(batching.Fit(out, math.MaxInt))
	}
	defer t.positions.claim.hold()()
	t.files.startWatching()
	defer t.files.close()
	stop, done := make(chan struct{}), make(chan struct{}, 2)
	beside := func(do func()) {
		go func() {
			defer api.Recover(ctx)
			defer func() { done <- struct{}{} }()
			do()
		}()
	}
	beside(func() { t.emitter.run(ctx, out) })
	beside(func() { t.positions.writer.run(stop) })
	err := t.follow(ctx)
	if t.backlogWriter.begun {
		_ = t.files.list() // for the last sizes
	}
	t.emitter.close()
	close(stop)
	// Both goroutines end first, so that the backlog knows all that Emit has taken.
	<-done
	<-done
	t.closeBacklog()
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// follow reads whatever there is, and waits for more, until ctx ends.
func (t *taildir) follow(ctx context.Context) error {
	if err := t.start(ctx); err != nil {
		return err
	}
	for ctx.Err() == nil {
		read := false
		t.verifier.step(time.Now(), t.files)
		t.text.waiting.wakeDue(&t.files.schedule)
		for _, f := range t.files.schedule.round() {
			if ctx.Err() != nil {
				return nil
			}
			// It may have had a turn, or been removed, since it became due.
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
		if err := t.recovery.catchUp(ctx); err != nil {
			return err
		}
		// While there is work the source does not wait. It still lists, or a file could come and go unseen.
		if t.files.schedule.takeUrgent() || read {
			t.polls = 0
			if t.files.listDue(t.files.relist) {
				if err := t.scan(ctx); err != nil {
					return err
				}
			}
			if len(t.files.schedule.due) > 0 {
				continue
			}
		}
		if err := t.wait(ctx); err != nil {
			return err
		}
	}
	return nil
}

// whileBlocked runs once in each lookInterval that the channel takes no batch. It opens and measures
// the files that came since: they may be deleted or renamed before the channel takes anything again.
// It must emit nothing, since it runs inside emitter.send.
func (t *taildir) whileBlocked(ctx context.Context) {
	t.rotations.noteBlocked()
	if t.files.listDue(true) {
		_ = t.files.list() // it fails at the start only
		t.rotations.check(ctx)
		t.backlogWriter.update(0)
	}
}

// load takes up the checkpoints and the position file.
func (t *taildir) load(env api.Env) {
	checkpoints := t.emitter.withCarried(env.Checkpoints)
	for stream, at := range checkpoints {
		if strings.HasPrefix(stream, keptPrefix) && len(at) > 0 {
			t.emitter.awaitKept(at[0], nil)
		}
	}
	t.positions.load(checkpoints, env.Agent+"."+env.Name)
}

// start lists the files, and works out what has happened to them since the last run.
func (t *taildir) start(ctx context.Context) error {
	// The order matters. The position file overrules checkpoints before the backlog takes them up, and all
	// that is unread is saved before the first send, which a full channel can block.
	if err := t.positions.applyFile(func() ([]found, error) { return t.files.find(false, true) }); err != nil {
		return err
	}
	t.backlogWriter.load()
	if err := t.files.list(); err != nil {
		return err
	}
	if err := t.rotations.start(ctx, t.SetReady); err != nil {
		return err
	}
	t.recovery.warnOfVanished()
	t.backlogWriter.begin()
	t.SetReady()
	// Every file has its entry now. An earlier write would have dropped positions.
	t.positions.writer.open()
	if err := t.emitter.storePassed(ctx); err != nil {
		return err
	}
	if err := t.forgetEnded(ctx); err != nil {
		return err
	}
	t.finder.followCopies(ctx)
	if err := t.recoverAtStart(ctx); err != nil {
		return err
	}
	return t.recovery.dropOrphans(ctx)
}

// recoverAtStart delivers what was rotated away since the last run, before the present logs.
func (t *taildir) recoverAtStart(ctx context.Context) error {
	streams := slices.SortedFunc(maps.Values(t.positions.stored.byName), readEarlier)
	// Oldest first, so that the lines of one log keep their order.
	for _, s := range streams {
		if err := t.recovery.recoverStored(ctx, s); err != nil {
			return err
		}
	}
	for _, f := range slices.Clone(t.files.order) {
		if !f.listed && len(t.rotations.unstored) > 0 {
			if err := t.recovery.recoverUnstored(ctx); err != nil { // those that are older than f
				return err
			}
			if _, err := t.turn(ctx, f, false); err != nil {
				return err
			}
		}
	}
	return t.recovery.recoverUnstored(ctx)
}

// scan lists the directories, which marks what has to be read. It then saves the backlog, and ends the
// stored streams that have no file.
func (t *taildir) scan(ctx context.Context) error {
	t.files.dropEntries()
	if err := t.files.list(); err != nil {
		return err
	}
	t.backlogWriter.update(t.positions.writeEvery)
	return t.recovery.dropOrphans(ctx)
}

// forgetEnded drops the checkpoints of ended streams once they are acknowledged, and the position
// file and the saved backlog have caught up. Without a checkpoint those count, so after a crash
// the first would skip new lines and the second repeat old ones.
func (t *taildir) forgetEnded(ctx context.Context) error {
	due := t.positions.forgettable()
	for _, s := range due {
		t.finished.add(t.backlog.get(s.name).identity)
		t.backlog.identify(s.name, identity{}) // a later stream may get its name
		t.backlog.end(s.name)
	}
	if len(due) == 0 || t.backlogWriter.failedJustNow() || !t.backlogWriter.sync() {
		return nil
	}
	for _, s := range due {
		t.backlog.remove(s.name)
		if err := t.emitter.forgetStream(ctx, s.name); err != nil {
			return err
		}
	}
	t.positions.forgot(len(due))
	return nil
}

// closeBacklog saves the backlog as Run ends, and counts what the next start will not find of it.
func (t *taildir) closeBacklog() {
	t.Report(problemLoss, nil) // a problem that outlasts Run would mark the source as failed
	if !t.backlogWriter.begun {
		return
	}
	t.backlogWriter.sync()
	clear(t.files.inodes)
	t.losses.countAtStop(t.finder.outlastsStop)
}

// wait sleeps until something may have changed.
func (t *taildir) wait(ctx context.Context) error {
	t.polls++
	pause := t.backoffMax
	if t.backoffStep == 0 || time.Duration(t.polls) <= pause/t.backoffStep {
		pause = time.Duration(t.polls) * t.backoffStep
	}
	s := &t.files.schedule
	// No event tells of lines in a file that does not match, or of an acknowledgement.
	if s.mustPoll || len(t.positions.ended) > 0 {
		pause = min(pause, lookInterval)
	}
	if s.listWanted {
		pause = 0
	}
	pause = max(pause, time.Until(s.nextList))
	if !s.nextRetire.IsZero() {
		pause = min(pause, time.Until(s.nextRetire))
	}
	if next := t.text.waiting.next; !next.IsZero() {
		pause = min(pause, time.Until(next))
	}
	timer := time.NewTimer(max(pause, 2*time.Millisecond))
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return nil
	case <-timer.C:
		if !t.files.listDue(true) {
			return nil
		}
		return t.scan(ctx)
	case <-t.flushLines:
		t.idle.finish()
		s.retireBy(time.Now())
	case <-t.pollNow:
		t.text.waiting.expireIdle(s)
		t.files.invalidate()
	case err := <-t.files.watch.errors():
		t.log.Debug("file change notifications were lost; rescanning directories", "err", err)
		t.files.invalidate()
	case e := <-t.files.watch.events():
		t.files.handleEvent(e)
		// A writer of single lines would otherwise cause a read and a batch for each.
		if !backoff.Sleep(ctx, gather-time.Since(t.lastWake)) {
			return nil
		}
		t.lastWake = time.Now()
	}
	// The bound keeps a flood of events from starving the reading.
	for range 4096 {
		select {
		case e := <-t.files.watch.events():
			t.files.handleEvent(e)
			continue
		default:
		}
		break
	}
	if t.files.listDue(t.files.relist) {
		return t.scan(ctx)
	}
	s.listWanted = t.files.relist
	return nil
}

// PollNow ends the current or the next wait; see source.Ref.
func (t *taildir) PollNow() { task.Notify(t.pollNow) }

// FlushLines acts on finish.FlushLines.
func (t *taildir) FlushLines() { task.Notify(t.flushLines) }

// Files implements api.FileLister.
func (t *taildir) Files(limit int) api.FileList { return t.progress.list(limit) }

// LostLines estimates the lines that the source has lost, and those that the end of Run loses.
// delivered says that all it emitted has been acknowledged since.
func (t *taildir) LostLines(delivered bool) int64 { return t.losses.lines(delivered) }
