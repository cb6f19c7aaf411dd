package taildir

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// finishedMax is how many identities of finished logs are kept, the newest ones.
const finishedMax = 1000

// rotations finds logs that were written and rotated out of the pattern while the source was
// down or blocked. No checkpoint describes those, so they are known by name and time.
type rotations struct {
	// A rotated file that was last changed before checked has a stream, or needs none. Zero: unknown.
	checked time.Time
	// scanned becomes checked after one more look: a listing can miss a file that is being renamed.
	scanned   time.Time
	lastCheck time.Time
	// restEnd limits the time spent on checks: each moves it on, and none begins while it is over lookInterval away.
	restEnd time.Time
	// downSince is checked as the last run left it.
	downSince time.Time
	// ended is when a followed file was last found truncated, renamed or deleted.
	ended time.Time
	// blocked is when the channel has last kept the source waiting for a lookInterval.
	blocked time.Time
	// regrouped says that the file groups have changed since, so some logs are new to the source.
	regrouped bool
	// finished has the logs that need no stream, since compressing one may give it a new time.
	finished []identity
	unsaved  bool // finished has changed
	// oldPrints is finished as an earlier version has saved it: the length and sum of fingerprints.
	oldPrints [][2]uint64
	// formerLogs are paths that have had a stream. All are forgotten when they far outnumber the files.
	formerLogs map[string]bool
	// emptyLogs has, by path, the logs that the last run left without a stream.
	emptyLogs map[string][]identity
	// accounted has the files of the last check that need no other.
	accounted map[found]bool
	// unstored are streams that have neither a checkpoint nor a followed file.
	unstored []*storedStream
}

func (r *rotations) finish(id identity) {
	if id.Path != "" && !slices.Contains(r.finished, id) {
		r.unsaved = true
		r.finished = append(r.finished, id)
		r.finished = r.finished[max(0, len(r.finished)-finishedMax):]
	}
}

// pending reports whether unseen logs may have to be read before a new one.
func (r *rotations) pending() bool { return len(r.unstored) > 0 || r.ended.After(r.lastCheck) }

func (t *taildir) addUnstored(s *storedStream) {
	t.backlog.add(s.at[0], s.print, time.Now())
	t.noteFormerLog(s.path)
	t.rotations.unstored = append(t.rotations.unstored, s)
}

// startBacklog saves all that is unread at a start, before the channel can block the source.
func (t *taildir) startBacklog(ctx context.Context) error {
	r := &t.rotations
	for _, s := range t.stored.byName {
		if t.files[s.id] == nil {
			t.adopt(s)
		}
	}
	r.unstored = slices.DeleteFunc(r.unstored, func(s *storedStream) bool {
		followed := t.awaitsTurn(s)
		if followed {
			t.backlog.remove(s.name)
		}
		return followed
	})
	t.measureBacklog()
	r.downSince = r.checked
	r.scanned = t.started
	files := append(t.rotatedFiles(time.Time{}), t.archivedFiles()...)
	slices.SortFunc(files, olderFirst)
	if r.checked.IsZero() && len(t.stored.byName) == 0 { // a first start has to be saved, also if it is stopped
		ctx = context.WithoutCancel(ctx)
	} else {
		t.SetReady() // the search may have to decompress whole logs
	}
	t.findAllRotated(ctx)
	t.noteOldRotations(ctx, files)
	t.findUnseen(ctx, changedSince(files, r.checked.Add(-clockSlack)), true)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	t.warnOfVanished()
	t.backlogWriter.loaded = true
	t.saveBacklog(saveState)
	return nil
}

// noteOldRotations adds the rotated files from before the last check to finished; at a first start, all.
// For a release that made no checks, its last write of the position file counts as one.
func (t *taildir) noteOldRotations(ctx context.Context, files []found) {
	r := &t.rotations
	lastRun := t.started
	hashes, err := os.Stat(filepath.Join(t.dir, hashesFile))
	first := err != nil
	if !first {
		lastRun = hashes.ModTime()
	}
	unchecked := r.checked.IsZero()
	r.checked = cmp.Or(r.checked, lastRun)
	old := r.checked.Add(-clockSlack)
	mayLookNew := slices.DeleteFunc(slices.Clone(files), func(m found) bool {
		return packedSuffix.MatchString(m.path) && m.mtime.Before(old)
	})
	for _, m := range mayLookNew[max(0, len(mayLookNew)-finishedMax):] {
		later := m.mtime.After(lastRun)
		if m.mtime.Before(old) || unchecked && (first || !later) || t.hasOldPrint(m, later) {
			if c, err := readSample(ctx, m); err == nil {
				c.Path = t.originalOf(m.path)
				r.finish(c.identity)
			}
			if first && t.readByOthers() && m.mtime.UnixNano() > t.listedAt {
				t.warnReadByOthers(m)
			}
		}
	}
}

// hasOldPrint reports whether m is among oldPrints. For a file from after the last run, one that may be of a header does not count.
func (t *taildir) hasOldPrint(m found, afterLastRun bool) bool {
	return slices.ContainsFunc(t.rotations.oldPrints, func(p [2]uint64) bool {
		head, _ := t.inodes.head(filepath.Dir(m.path), m) // empty after an error
		if p[0] > printMax || !head.has(fingerprint{n: int(p[0]), sum: p[1]}) {
			return false
		}
		return !afterLastRun || !t.byPath[t.originalOf(m.path)].has(checksumAt(0, head.bytes[:p[0]]))
	})
}

// findAllRotated calls findRotated for the streams that wait for recovery. Those that fit the fewest files go first.
func (t *taildir) findAllRotated(ctx context.Context) {
	streams := slices.Clone(t.rotations.unstored)
	for _, s := range t.stored.byName {
		if !s.searched && s.left.IsZero() && s.path != "" && !t.awaitsTurn(s) {
			streams = append(streams, s)
		}
	}
	for _, f := range t.order {
		if t.hasLeft(f) || f.listed && !f.dirty {
			continue
		}
		gone := true
		f.peek(func() { gone = t.measure(f) })
		if s := f.ownStream(); gone && s != nil {
			streams = append(streams, s)
		} else if gone { // before it was ever opened
			streams = append(streams, t.storedOf(f)...)
		}
	}
	seen := func(s *storedStream) int64 { return max(int64(s.at[0].Pos), t.backlog.get(s.name).identity.end()) }
	slices.SortFunc(streams, func(x, y *storedStream) int { return cmp.Or(cmp.Compare(seen(y), seen(x)), readEarlier(x, y)) })
	for _, s := range streams {
		t.findRotated(ctx, s)
	}
}

// findUnseen gives a stream to each of files that was rotated since the last check and has none.
// It is false if one was changing, and needs another look.
func (t *taildir) findUnseen(ctx context.Context, files []found, starting bool) (complete bool) {
	r := &t.rotations
	before := r.accounted
	r.accounted = map[found]bool{}
	complete = true
	var unknown []found
	for _, m := range files {
		if r.accounted[m] = before[m]; before[m] {
			continue
		}
		original := t.originalOf(m.path)
		c, err := readSample(ctx, m)
		if err == nil && tarSuffix.MatchString(m.path) { // a second file may follow a log that is known
			_, err = contentSize(ctx, m)
		}
		switch {
		case err == nil && (c.Prefix.Len == 0 || t.isKnown(c, original)):
			r.accounted[m] = true
		case m.changed() || ctx.Err() != nil:
			complete = complete && m.isLiveInstance()
		case err != nil && starting:
			if m.mtime.After(r.checked) {
				t.noteUnreadable(m, original)
			}
		case err != nil:
			if time.Since(m.mtime) > clockSlack && !m.beingPacked() && m.mtime.After(t.started) { // else it may be half-written, or was named at the start
				t.warnUnreadable(m)
				r.accounted[m] = true
			}
		case !t.isFollowed(c, original):
			unknown = append(unknown, m)
		}
	}
	if len(unknown) > 0 { // only now, since a log may be truncated at any moment after it was copied
		_ = t.list() // it fails at the start only
		t.measureBacklog()
		t.findAllRotated(ctx)
	}
	for _, m := range unknown {
		complete = (t.accountFor(ctx, m, starting) || m.isLiveInstance()) && complete
	}
	return complete
}

// isFollowed reports whether the log at original, or a file that is being finished, still has the text of c.
func (t *taildir) isFollowed(c sample, original string) bool {
	return t.byPath[original].has(c.Prefix) || slices.ContainsFunc(t.order, func(f *tailFile) bool {
		return !f.listed && f.firstPath == original && !t.hasLeft(f) && f.has(c.Prefix)
	})
}

// accountFor gives a rotated file a stream, unless it has or needs none. It is false if the file is changing.
func (t *taildir) accountFor(ctx context.Context, m found, starting bool) bool {
	r := &t.rotations
	c, err := readSample(ctx, m)
	c.Path = t.originalOf(m.path)
	switch {
	case err != nil || m.changed() || ctx.Err() != nil:
		return false
	case t.isKnown(c, c.Path):
		return true
	case t.isOtherFile(c), !starting && !t.isOfLog(m, c.Path):
	case starting && r.regrouped && len(t.stored.byPath[c.Path]) == 0:
	case t.isOfOtherInstance(ctx, m, c.Path):
		t.log.Warn("file is not read, since it seems to be of another log; if it is a rotated one, let filegroups match it", "file", m.path, "log", c.Path)
	case starting && t.mayBeReadByOthers(c.Path):
		t.warnReadByOthers(m)
	case t.inNewDir(c.Path):
		t.log.Warn("rotated log in a new directory is not read; it may have lines that were not delivered", "file", m.path)
	case t.inodes.hasOlderCopy(ctx, c.Path, c, r.checked.Add(-clockSlack)):
	case starting && t.skipToEnd:
		t.warnSkipped(m.path, m.size)
	default:
		size, err := contentSize(ctx, m)
		if errors.Is(err, errUnfinished) || m.changed() || ctx.Err() != nil {
			return false
		}
		t.addUnseen(m, c, max(size, c.end()))
		return true
	}
	r.finish(c.identity)
	return true
}

// contentSize takes a pass over a compressed file. It is 0 for one that cannot be opened.
func contentSize(ctx context.Context, m found) (size int64, err error) {
	f := &tailFile{id: m.id, path: m.path, opened: new(int)}
	f.peek(func() { err = f.measureContent(ctx) })
	return f.size, err
}

// inNewDir reports whether the directory of a log was made since the last check. A copied one has new times throughout.
func (t *taildir) inNewDir(log string) bool {
	return birthAt(filepath.Dir(log)) > t.rotations.checked.UnixNano()
}

// mayBeReadByOthers is readByOthers for one log: not if the position file still has it where this source left it.
func (t *taildir) mayBeReadByOthers(log string) bool {
	return t.readByOthers() && !slices.ContainsFunc(t.stored.byPath[log], t.confirmed)
}

func (t *taildir) warnReadByOthers(m found) {
	t.log.Warn("rotated log is not read, since the position file does not say whether another program has read it; it may have lines that were not delivered", "file", m.path)
}

// isOtherFile reports whether c only has the name of a rotated file: the log begins otherwise, and was not rotated since the last check.
func (t *taildir) isOtherFile(c sample) (other bool) {
	f := t.byPath[c.Path]
	if f == nil {
		return false
	}
	if s := f.ownStream(); s != nil && !t.backlog.get(s.name).began.After(t.rotations.checked) && !c.head().has(s.print) {
		f.peek(func() { other = !t.measure(f) })
	}
	return other
}

// noteUnreadable gives m a stream that will count as lost, if its log began after all that have one.
func (t *taildir) noteUnreadable(m found, original string) {
	r := &t.rotations
	id := identity{Path: original, MTime: m.mtime.UnixNano(), Rotated: true}
	if slices.Contains(r.finished, id) {
		return
	}
	t.warnUnreadable(m)
	since := r.checked
	for _, s := range slices.Concat(t.stored.byPath[original], r.unstored) {
		if s.path == original && s.id.Inode != 0 {
			since = later(since, time.Unix(0, s.mtime))
		}
	}
	files := changedSince(t.inodes.siblings(filepath.Dir(m.path)).byOriginal[originalName(m.path)], since)
	if slices.Index(files, m) > 0 && !m.beingPacked() && !t.skipToEnd && !t.inNewDir(original) && !t.mayBeReadByOthers(original) {
		r.finish(id)
		t.addUnseen(m, sample{identity: id}, m.size)
	}
}

func (t *taildir) warnUnreadable(m found) {
	if tarSuffix.MatchString(m.path) {
		t.reportArchive(m.path)
		return
	}
	t.log.Warn("cannot read rotated log; it may have lines that were not delivered", "file", m.path)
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
func (t *taildir) addUnseen(m found, c sample, size int64) {
	print := printOfBytes(c.head().bytes)
	f := &tailFile{id: fileio.FileID{Dev: m.id.Dev}, generation: int(m.mtime.Unix()), path: c.Path, print: print, mtime: m.mtime, listed: true}
	f.stream = t.freshStream(f)
	f.remember()
	t.addUnstored(f.storedAtPos())
	t.backlog.grew(f.stream, size, print)
	t.backlog.identify(f.stream, c.identity)
	t.backlog.estimateLines(f.stream, c.text)
}

// checkRotations looks for unseen logs, and reports whether it has accounted for all. It emits nothing,
// so it also runs while the channel is full: a log that is deleted meanwhile then counts as lost.
func (t *taildir) checkRotations(ctx context.Context) (complete bool) {
	r := &t.rotations
	begun := time.Now()
	if r.restEnd.Sub(begun) > lookInterval {
		return false
	}
	since := r.checked.Add(-clockSlack)
	files := t.rotatedFiles(since)
	if r.ended.After(r.checked) { // subdirectories cost too much to list at every check
		files = append(files, t.archivedFiles()...)
		slices.SortFunc(files, olderFirst)
		files = changedSince(files, since)
	}
	waiting := len(r.unstored)
	complete = t.findUnseen(ctx, files, false)
	r.restEnd = later(r.restEnd, time.Now()).Add(fileio.RestAfter(time.Since(begun)))
	if len(r.unstored) > waiting {
		t.saveBacklog(saveState)
	}
	return complete
}

// catchUp recovers the logs that were rotated unseen. It looks for them after each lookInterval, and when a log has ended.
func (t *taildir) catchUp(ctx context.Context) error {
	r := &t.rotations
	listed := t.lastLook
	if r.ended.After(r.lastCheck) || time.Since(r.lastCheck) > lookInterval {
		r.lastCheck = time.Now()
		if t.checkRotations(ctx) {
			r.checked = r.scanned
			r.scanned = listed
		}
	}
	return t.recoverUnstored(ctx)
}
