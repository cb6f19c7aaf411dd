package journald

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
)

const (
	// checkInterval is how often the permissions of the journal's files are checked.
	checkInterval = 10 * time.Second
	// probation is how long journalctl must run without an entry before a failure counts as over.
	probation = time.Second
	// flushTime is how long journald gets to finish moving the journal from /run to /var.
	flushTime = time.Second
	// gapReportTime is how long missing entries are a problem: long enough for an alert to fire.
	gapReportTime = 10 * time.Minute
)

// errRestart has journalctl started again at the last cursor.
var errRestart = errors.New("journalctl has lost its place")

// reader decides what journalctl is asked for, and which of its entries are new.
type reader struct {
	*source
	batch    batcher
	sequence sequence

	// located is true once this attempt has found where to continue.
	located bool
	// failing is true while problemRead is reported.
	failing bool
	// vanished is true from when the last entry read is found to be gone, until the next one is read.
	vanished bool

	began, nextCheck, nextGapLog, gapReportEnd time.Time
}

// read follows the journal until something fails or ctx ends. It never returns nil.
func (r *reader) read(ctx context.Context) error {
	for {
		if err := r.readOnce(ctx); !errors.Is(err, errRestart) {
			return err
		}
	}
}

func (r *reader) readOnce(ctx context.Context) error {
	r.located = false
	r.nextCheck = time.Now().Add(checkInterval)
	if err := r.checkFiles(); err != nil {
		return err
	}
	if err := r.locate(ctx); err != nil {
		return err
	}
	r.located = true
	r.backlog.start(r.batch.at.Cursor)
	r.nextCheck = time.Now().Add(probation)
	r.SetReady()

	at := &r.batch.at
	// This machine's current boot is read apart from the earlier ones, and from its own start:
	// journalctl cannot order two boots if the clock has gone back, or after a power cut.
	byBoot := r.journal.byBoot
	if byBoot && at.Cursor.boot != r.journal.boot {
		if err := r.copyEntries(ctx, query{from: r.seekCursor()}, true); err != nil {
			return err
		}
	}
	q := query{follow: true, currentBoot: byBoot}
	if !byBoot || at.Cursor.boot == r.journal.boot {
		q.from = r.seekCursor()
	}
	if err := r.copyEntries(ctx, q, false); err != nil {
		return err
	}
	return errors.New("journalctl stopped following the journal; check the limits fs.inotify.max_user_instances and max_user_watches")
}

// seekCursor is where journalctl starts. For a cursor that is gone it would seek
// by the wall clock, which can skip entries, so then it starts at the beginning.
func (r *reader) seekCursor() cursor {
	if r.vanished {
		return cursor{}
	}
	return r.batch.at.Cursor
}

// locate finds out whether the last entry read is still there, or chooses where a new source starts.
func (r *reader) locate(ctx context.Context) error {
	at := &r.batch.at
	if r.skipToEnd && !at.started() {
		return r.skip(ctx)
	}
	found := false
	err := r.scan(ctx, query{from: at.Cursor}, func(e *entry) (bool, error) {
		if found = e.cursor.same(at.Cursor); found {
			at.Cursor = e.cursor
		}
		return !found && !e.cursor.after(at.Cursor, r.journal.boot), nil
	})
	if err != nil {
		return err
	}
	if !found && at.Directory != r.journal.dir {
		r.env.Log.Info("the saved cursor is of another journal; starting as a new source", "before", at.Directory, "directory", r.journal.dir)
		if len(at.ahead) > 0 {
			at.count = at.ahead[len(at.ahead)-1].count
		}
		*at = position{saved: saved{Directory: r.journal.dir}, count: at.count}
		if r.skipToEnd {
			return r.skip(ctx)
		}
	}
	at.Directory = r.journal.dir
	r.vanished = !found && !at.Cursor.IsZero()
	return nil
}

// skip moves to the newest entry.
func (r *reader) skip(ctx context.Context) error {
	newest, err := r.journal.newest(ctx)
	if err != nil {
		return err
	}
	return r.batch.skipTo(ctx, newest)
}

// copyEntries emits the new entries among those of q. With earlierBoots it leaves out the current boot.
func (r *reader) copyEntries(ctx context.Context, q query, earlierBoots bool) error {
	at := &r.batch.at
	start := at.Cursor
	return r.scan(ctx, q, func(e *entry) (bool, error) {
		c := e.cursor
		if earlierBoots && c.boot == r.journal.boot {
			// Only sequence numbers prove that no entry of an earlier boot follows.
			return !at.Cursor.IsZero() && c.seqnumID != at.Cursor.seqnumID, nil
		}
		if !c.after(start, r.journal.boot) {
			return true, nil
		}
		if err := r.checkSequence(ctx, at.Cursor, c); err != nil {
			return false, err
		}
		return true, r.add(ctx, e)
	})
}

// checkSequence reports the entries that are missing between last and next, or returns errRestart.
func (r *reader) checkSequence(ctx context.Context, last, next cursor) error {
	if r.vanished {
		r.vanished = false
		r.reportGap("the saved cursor was vacuumed away", last, next)
		return nil
	}
	switch r.sequence.classify(last, next) {
	case stepMoved:
		backoff.Sleep(ctx, flushTime)
		return errRestart
	case stepJump:
		return errRestart
	case stepGap:
		if next.boot == last.boot && next.seqnumID == last.seqnumID && !r.isRetriedWrite(last, next) {
			r.reportGap("a journal file is damaged or was vacuumed away", last, next)
		}
	case stepNext:
	}
	return nil
}

// isRetriedWrite reports whether the gap is the sequence number that journald wastes when a file
// fills up during a write, which it then repeats in a new file.
func (r *reader) isRetriedWrite(last, next cursor) bool {
	if next.distance(last) != 2 || time.Now().Before(r.nextGapLog) { // too costly for each of many gaps
		return false
	}
	files, _ := r.journal.readableFiles() // checkFiles reports the error
	return slices.ContainsFunc(files, func(path string) bool { return tailSeqnum(path) == last.seqnum+1 })
}

func (r *reader) add(ctx context.Context, e *entry) error {
	if r.failing {
		r.setFailure(nil)
	}
	accepted := r.filter.accepts(e)
	if accepted && e.truncated {
		r.env.Counters.Truncated.Add(1)
		r.env.Log.Warn("journal entry is too large; truncating it", "cursor", e.cursor)
	}
	return r.batch.add(ctx, e, accepted, r.journal.boot)
}

// reportGap reports the entries between last and next. There may be none.
func (r *reader) reportGap(cause string, last, next cursor) {
	missing, count := "entries", uint64(1)
	switch distance := next.distance(last); {
	case distance == 1:
		return
	case distance > 1:
		count = distance - 1
		missing = fmt.Sprintf("up to %d entries", count)
	}
	stamp := func(c cursor) string { return time.UnixMicro(int64(c.realtime)).UTC().Format(time.RFC3339) }
	err := fmt.Errorf("%s: %s between %s and %s may be lost; keep more of the journal with SystemMaxUse= and Storage=persistent in journald.conf",
		cause, missing, stamp(last), stamp(next))
	r.env.Counters.Lost.Add(int64(count))
	if now := time.Now(); !now.Before(r.nextGapLog) {
		r.nextGapLog = now.Add(checkInterval)
		r.env.Log.Error("journal entries are missing; continuing after them", "err", err, "cursor", last)
	}
	r.Report(problemGap, err)
	r.gapReportEnd = time.Now().Add(gapReportTime)
}

// setFailure reports why the journal cannot be read; nil clears that.
func (r *reader) setFailure(err error) {
	r.failing = err != nil
	if r.failing {
		r.backlog.stop()
	}
	r.Report(problemRead, err)
}

// checkFiles fails if the journal cannot be read, and reports one that several machines write.
func (r *reader) checkFiles() error {
	files, err := r.journal.readableFiles()
	if err == nil {
		r.Report(problemMachines, checkOneMachine(files, r.began))
	}
	return err
}

func (r *reader) scan(ctx context.Context, q query, visit func(*entry) (more bool, err error)) error {
	return r.journal.scan(ctx, q, r.fields, r.tick, visit)
}

// tick does what is due, and returns when it is to be called again at the latest.
func (r *reader) tick(ctx context.Context) (time.Time, error) {
	now := time.Now()
	if !now.Before(r.nextCheck) {
		r.nextCheck = now.Add(checkInterval)
		if now.After(r.gapReportEnd) {
			r.Report(problemGap, nil)
		}
		if err := r.checkFiles(); err != nil {
			return now, err
		}
		if r.located {
			r.setFailure(nil)
		}
	}
	if !now.Before(r.batch.due) {
		if err := r.batch.flush(ctx); err != nil {
			return now, err
		}
	}
	if due := r.batch.due; !due.IsZero() && due.Before(r.nextCheck) {
		return due, nil
	}
	return r.nextCheck, nil
}
