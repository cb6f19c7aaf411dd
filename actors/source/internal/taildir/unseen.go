package taildir

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// rotations finds logs that were written and rotated out of the pattern while the source was
// down or blocked. No checkpoint describes those, so they are known by name and time. It gives each a
// stream for recovery to deliver. It emits nothing, so it can run while the channel is full.
//
// Invariant: a rotated file that was last changed before checked has a stream, or needs none.
type rotations struct {
	log       *slog.Logger
	dir       string // the source's own folder
	skipToEnd bool

	groups    fileGroups
	backlog   *backlog
	finished  *finishedLogs
	positions *positions
	losses    *losses
	files     *fileSet
	finder    *copyFinder
	// persist saves the backlog durably. Only that remembers a new stream after a crash.
	persist func()

	// checked is zero while unknown.
	checked time.Time
	// scanned becomes checked after one more check: a listing can miss a file that is being renamed.
	scanned   time.Time
	lastCheck time.Time
	// restEnd limits the time spent on checks: each moves it on, and none begins while it is over lookInterval away.
	restEnd time.Time
	// blocked is when the channel has last kept the source waiting for a lookInterval.
	blocked time.Time
	// accounted has the files of the last check that need no other.
	accounted map[found]bool
	// unstored are streams that have neither a checkpoint nor a followed file. The backlog has each of them.
	unstored []*storedStream

	// What the last run has left; see resume.
	regrouped bool                  // the file groups have changed since, so some logs are new to the source
	emptyLogs map[string][]identity // by path, the logs that had no stream
	oldPrints oldPrints
}

// resume takes up what the last run has saved.
func (r *rotations) resume(saved savedBacklog, regrouped bool) {
	r.regrouped = regrouped
	r.loadEmptyLogs(saved.Empty)
	r.checked = saved.Checked
	r.oldPrints = saved.Finished
}

// noteBlocked says that the channel is keeping the source from reading.
func (r *rotations) noteBlocked() { r.blocked = time.Now() }

// pending reports whether unseen logs may have to be read before a new one.
func (r *rotations) pending() bool {
	return len(r.unstored) > 0 || r.files.lastEnded.After(r.lastCheck)
}

func (r *rotations) addUnstored(s *storedStream) {
	r.backlog.add(s.at[0], s.print, time.Now())
	r.files.noteFormerLog(s.path)
	r.unstored = append(r.unstored, s)
}

// start saves all that is unread at a start, before the channel can block the source.
func (r *rotations) start(ctx context.Context, setReady func()) error {
	for _, s := range r.positions.stored.byName {
		if r.files.byID[s.id] == nil {
			r.files.adopt(s)
		}
	}
	r.unstored = slices.DeleteFunc(r.unstored, func(s *storedStream) bool {
		followed := r.files.awaitsTurn(s)
		if followed {
			r.backlog.remove(s.name)
		}
		return followed
	})
	r.files.measureBacklog()
	r.finder.resume(r.checked)
	r.scanned = r.files.started
	files := append(r.rotatedFiles(time.Time{}), r.archivedFiles()...)
	slices.SortFunc(files, olderFirst)
	if r.checked.IsZero() && len(r.positions.stored.byName) == 0 { // a first start has to be saved, also if it is stopped
		ctx = context.WithoutCancel(ctx)
	} else {
		setReady() // the search may have to decompress whole logs
	}
	r.findAllRotated(ctx)
	r.noteOldRotations(ctx, files)
	r.findUnseen(ctx, changedSince(files, r.checked.Add(-clockSlack)), true)
	return ctx.Err()
}

// noteOldRotations adds the rotated files from before the last check to the finished logs; at a first start,
// all. Compressing one later gives it a new time, and it must not count as unseen then.
func (r *rotations) noteOldRotations(ctx context.Context, files []found) {
	lastRun, ran := lastPositionWrite(r.dir)
	first := !ran
	if first {
		lastRun = r.files.started
	}
	unchecked := r.checked.IsZero()
	r.checked = cmp.Or(r.checked, lastRun)
	old := r.checked.Add(-clockSlack)
	mayLookNew := slices.DeleteFunc(slices.Clone(files), func(m found) bool {
		return packedSuffix.MatchString(m.path) && m.mtime.Before(old)
	})
	for _, m := range mayLookNew[max(0, len(mayLookNew)-finishedMax):] {
		later := m.mtime.After(lastRun)
		if m.mtime.Before(old) || unchecked && (first || !later) || r.hasOldPrint(m, later) {
			if c, err := readSample(ctx, m); err == nil {
				c.Path = r.originalOf(m.path)
				r.finished.add(c.identity)
			}
			if first && r.positions.readByOthers() && m.mtime.UnixNano() > r.positions.entriesAt {
				r.warnReadByOthers(m)
			}
		}
	}
}

// findAllRotated calls findRotated for the streams that wait for recovery. Those that fit the fewest files go first.
func (r *rotations) findAllRotated(ctx context.Context) {
	streams := slices.Clone(r.unstored)
	for _, s := range r.positions.stored.byName {
		if !s.searched && s.left.IsZero() && s.path != "" && !r.files.awaitsTurn(s) {
			streams = append(streams, s)
		}
	}
	for _, f := range r.files.order {
		if r.files.hasLeft(f) || f.listed && !f.dirty {
			continue
		}
		gone := true
		f.peek(func() { gone = r.backlog.measure(f) })
		if s := f.ownStream(); gone && s != nil {
			streams = append(streams, s)
		} else if gone { // before it was ever opened
			streams = append(streams, r.positions.storedOf(f)...)
		}
	}
	seen := func(s *storedStream) int64 { return max(int64(s.at[0].Pos), r.backlog.get(s.name).identity.end()) }
	slices.SortFunc(streams, func(x, y *storedStream) int { return cmp.Or(cmp.Compare(seen(y), seen(x)), readEarlier(x, y)) })
	for _, s := range streams {
		r.finder.findRotated(ctx, s)
	}
}

// findUnseen gives a stream to each of files that was rotated since the last check and has none.
// It is false if one needs another look.
func (r *rotations) findUnseen(ctx context.Context, files []found, starting bool) (complete bool) {
	before := r.accounted
	r.accounted = map[found]bool{}
	complete = true
	var unknown []found
	for _, m := range files {
		r.accounted[m] = before[m]
		if before[m] {
			continue
		}
		original := r.originalOf(m.path)
		c, err := readSample(ctx, m)
		if err == nil && tarSuffix.MatchString(m.path) { // a second file may follow a log that is known
			_, err = contentSize(ctx, m)
		}
		switch {
		case err == nil && (c.Prefix.Len == 0 || r.finder.isKnown(c, original)):
			r.accounted[m] = true
		case m.changed() || ctx.Err() != nil:
			complete = complete && m.isLiveInstance()
		case err != nil && starting:
			if m.mtime.After(r.checked) {
				r.noteUnreadable(m, original)
			}
		case err != nil:
			if time.Since(m.mtime) > clockSlack && !m.beingPacked() && m.mtime.After(r.files.started) { // else it may be half-written, or was named at the start
				r.warnUnreadable(m)
				r.accounted[m] = true
			}
		default:
			if f := r.holderOf(c, original); f == nil || f.ownStream() == nil {
				unknown = append(unknown, m)
			}
		}
	}
	if len(unknown) > 0 { // only now, since a log may be truncated at any moment after it was copied
		_ = r.files.list() // it fails at the start only
		r.files.measureBacklog()
		r.findAllRotated(ctx)
	}
	for _, m := range unknown {
		complete = (r.accountFor(ctx, m, starting) || m.isLiveInstance()) && complete
	}
	return complete
}

// holderOf returns the log at original, or a file that is being finished, if it still has the text of c. Else nil.
func (r *rotations) holderOf(c sample, original string) *tailFile {
	if f := r.files.byPath[original]; f.has(c.Prefix) {
		return f
	}
	for _, f := range r.files.order {
		if !f.listed && f.firstPath == original && !r.files.hasLeft(f) && f.has(c.Prefix) {
			return f
		}
	}
	return nil
}

// accountFor gives a rotated file a stream, unless it has or needs none. It is false if that cannot be told
// yet. The listing must be later than m.
func (r *rotations) accountFor(ctx context.Context, m found, starting bool) bool {
	c, err := readSample(ctx, m)
	c.Path = r.originalOf(m.path)
	switch {
	case err != nil || m.changed() || ctx.Err() != nil:
		return false
	case r.finder.isKnown(c, c.Path):
		return true
	case r.holderOf(c, c.Path) != nil:
		// The holder's turn delivers the lines, so a stream for m would repeat them. Until that turn nothing
		// stored remembers them, so a check that counted as complete would lose them in a crash.
		return false
	case r.isOtherFile(c), !starting && !r.isOfLog(m, c.Path):
	case starting && r.regrouped && len(r.positions.stored.byPath[c.Path]) == 0:
	case r.isOfOtherInstance(ctx, m, c.Path):
		r.log.Warn("file is not read, since it seems to be of another log; if it is a rotated one, let filegroups match it", "file", m.path, "log", c.Path)
	case starting && r.positions.mayBeReadByOthers(c.Path):
		r.warnReadByOthers(m)
	case r.inNewDir(c.Path):
		r.log.Warn("rotated log in a new directory is not read; it may have lines that were not delivered", "file", m.path)
	case r.files.inodes.hasOlderCopy(ctx, c.Path, c, r.checked.Add(-clockSlack)):
	case starting && r.skipToEnd:
		warnSkipped(r.log, m.path, m.size)
	default:
		size, err := contentSize(ctx, m)
		if errors.Is(err, errUnfinished) || m.changed() || ctx.Err() != nil {
			return false
		}
		r.addUnseen(m, c, max(size, c.end()))
		return true
	}
	r.finished.add(c.identity)
	return true
}

// contentSize takes a pass over a compressed file. It is 0 for one that cannot be opened.
func contentSize(ctx context.Context, m found) (size int64, err error) {
	f := &tailFile{id: m.id, path: m.path, opened: new(int)}
	f.peek(func() { err = f.measureContent(ctx) })
	return f.size, err
}

// inNewDir reports whether the directory of a log was made since the last check. A copied one has new times throughout.
func (r *rotations) inNewDir(log string) bool {
	return birthAt(filepath.Dir(log)) > r.checked.UnixNano()
}

func (r *rotations) warnReadByOthers(m found) {
	r.log.Warn("rotated log is not read, since the position file does not say whether another program has read it; it may have lines that were not delivered", "file", m.path)
}

// isOtherFile reports whether c only has the name of a rotated file: the log begins otherwise, and was not rotated since the last check.
func (r *rotations) isOtherFile(c sample) (other bool) {
	f := r.files.byPath[c.Path]
	if f == nil {
		return false
	}
	if s := f.ownStream(); s != nil && !r.backlog.get(s.name).began.After(r.checked) && !c.head().has(s.print) {
		f.peek(func() { other = !r.backlog.measure(f) })
	}
	return other
}

// noteUnreadable gives m a stream that will count as lost, if its log began after all that have one.
func (r *rotations) noteUnreadable(m found, original string) {
	id := identity{Path: original, MTime: m.mtime.UnixNano(), Rotated: true}
	if slices.Contains(r.finished.list, id) {
		return
	}
	r.warnUnreadable(m)
	since := r.checked
	for _, s := range slices.Concat(r.positions.stored.byPath[original], r.unstored) {
		if s.path == original && s.id.Inode != 0 {
			since = later(since, time.Unix(0, s.mtime))
		}
	}
	files := changedSince(r.files.inodes.siblings(filepath.Dir(m.path)).byOriginal[originalName(m.path)], since)
	if slices.Index(files, m) > 0 && !m.beingPacked() && !r.skipToEnd && !r.inNewDir(original) && !r.positions.mayBeReadByOthers(original) {
		r.finished.add(id)
		r.addUnseen(m, sample{identity: id}, m.size)
	}
}

func (r *rotations) warnUnreadable(m found) {
	if tarSuffix.MatchString(m.path) {
		r.losses.reportArchive(m.path)
		return
	}
	r.log.Warn("cannot read rotated log; it may have lines that were not delivered", "file", m.path)
}

// beingPacked reports whether m is a compressed file whose original is still there.
func (m found) beingPacked() bool {
	_, err := os.Lstat(unpacked(m.path))
	return err == nil && unpacked(m.path) != m.path
}

// changed reports whether the file is no longer as it was found.
func (m found) changed() bool {
	info, err := os.Stat(m.path)
	if err != nil {
		return true
	}
	id, _ := fileio.IDOf(info)
	return id != m.id || info.Size() != m.size || !info.ModTime().Equal(m.mtime)
}

// isLiveInstance reports whether m is named like app-2.log and has grown since it was found.
// A check that waited for such a log to rest might never be complete.
func (m found) isLiveInstance() bool {
	if indexedName(m.path) == "" || unpacked(m.path) != m.path {
		return false
	}
	info, err := os.Stat(m.path)
	if err != nil {
		return false
	}
	id, _ := fileio.IDOf(info)
	return id == m.id && info.Size() > m.size
}

// addUnseen names the stream after the file's time. Its inode is 0, as the original's is unknown.
func (r *rotations) addUnseen(m found, c sample, size int64) {
	print := printOfBytes(c.head().bytes)
	f := &tailFile{id: fileio.FileID{Dev: m.id.Dev}, generation: int(m.mtime.Unix()), path: c.Path, print: print, mtime: m.mtime, listed: true}
	f.stream = r.positions.freshStream(f)
	f.remember()
	r.addUnstored(f.storedAtPos())
	r.backlog.grew(f.stream, size, print)
	r.backlog.identify(f.stream, c.identity)
	r.backlog.estimateLines(f.stream, c.text)
}

// check looks for unseen logs, and reports whether it has accounted for all. It emits nothing,
// so it also runs while the channel is full: a log that is deleted meanwhile then counts as lost.
func (r *rotations) check(ctx context.Context) (complete bool) {
	begun := time.Now()
	if r.restEnd.Sub(begun) > lookInterval {
		return false
	}
	since := r.checked.Add(-clockSlack)
	files := r.rotatedFiles(since)
	if r.files.lastEnded.After(r.checked) { // subdirectories cost too much to list at every check
		files = append(files, r.archivedFiles()...)
		slices.SortFunc(files, olderFirst)
		files = changedSince(files, since)
	}
	waiting := len(r.unstored)
	complete = r.findUnseen(ctx, files, false)
	r.restEnd = later(r.restEnd, time.Now()).Add(fileio.RestAfter(time.Since(begun)))
	if len(r.unstored) > waiting {
		r.persist()
	}
	return complete
}

// checkIfDue checks after each lookInterval, and when a log has ended.
func (r *rotations) checkIfDue(ctx context.Context) {
	listed := r.files.lastListed // check may list again, and must not vouch for that listing
	if r.files.lastEnded.After(r.lastCheck) || time.Since(r.lastCheck) > lookInterval {
		r.lastCheck = time.Now()
		if r.check(ctx) {
			r.checked = r.scanned
			r.scanned = listed
		}
	}
}

// takeUnstored removes and returns the oldest unstored stream that may be delivered now, or nil.
func (r *rotations) takeUnstored() *storedStream {
	slices.SortStableFunc(r.unstored, readEarlier)
	i := slices.IndexFunc(r.unstored, r.isNext)
	if i < 0 {
		return nil
	}
	s := r.unstored[i]
	r.unstored = slices.Delete(r.unstored, i, i+1)
	return s
}

// isNext is false while an earlier log of the path of s waits for its turn.
func (r *rotations) isNext(s *storedStream) bool {
	if f := r.files.byPath[s.path]; f != nil && f.dirty {
		if own := f.ownStream(); own != nil && own.mtime <= s.mtime && r.backlog.get(own.name).identity.Rotated {
			return false
		}
	}
	return !slices.ContainsFunc(r.files.order, func(f *tailFile) bool {
		if f.listed || !f.dirty || f.mtime.After(time.Unix(0, s.mtime)) || filepath.Dir(f.path) != filepath.Dir(s.path) || !mayBeRotated(f.path, s.path) {
			return false
		}
		return f.looked.IsZero() || f.scanned < max(f.size, r.backlog.get(f.stream).Size)
	})
}
