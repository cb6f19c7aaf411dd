package taildir

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/persistence/record"
)

// awayMax is how many files that do not match any more, and are not deleted, keep
// their position. The last to leave are kept.
const awayMax = 1000

// storedStream is what is stored of a file that is not followed.
type storedStream struct {
	name          string
	id            fileio.FileID // when the stream began
	generation    int
	at            []api.Checkpoint  // lowest first
	tails         []fileio.Checksum // of those that have one
	read          fileio.Checksum   // of all that was read up to at[0]
	prefix        fileio.Checksum   // see identity; it may go beyond what was read
	path          string            // "" where it cannot be read
	print         fingerprint
	born          int64     // see birth; 0 also where an older version stored it
	left          time.Time // when the file went away; zero: in an earlier run
	lost          time.Time // when its file was seen to have lost the content; zero: in an earlier run
	searched      bool      // for the rest of its content
	ended         bool      // in this run its file was truncated or deleted
	mtime, packed int64     // see tailData
	matched       bool      // likewise
	csvHeader     []byte    // likewise
}

func newStoredStream(name string, at []api.Checkpoint) *storedStream {
	s := &storedStream{name: name, at: at}
	s.id, s.generation, _ = parseStream(name)
	for i, c := range at {
		d, print, err := parseTailData(c.Data)
		if err != nil {
			continue
		}
		if i == 0 {
			s.path, s.print, s.born, s.matched = d.Path, print, d.Born, d.Matched
			s.read = cmp.Or(d.Read, d.Tail)
			s.csvHeader = d.CSV
		}
		s.mtime, s.packed = max(s.mtime, d.MTime), d.Packed
		if d.Tail.Len > 0 {
			s.tails = append(s.tails, d.Tail)
		}
	}
	return s
}

// heldBy reports whether the open file has the content that the stream was read from.
func (s *storedStream) heldBy(f *tailFile) (bool, error) {
	if s.path == "" || s.at[len(s.at)-1].Pos > uint64(f.size) {
		return false, nil
	}
	if have, err := printOf(f.content(), s.print.n); err != nil || have != s.print {
		return false, ignoreEOF(err)
	}
	for _, tail := range s.tails {
		if same, err := tail.Matches(f.content()); !same {
			return false, err
		}
	}
	if s.prefix.From+s.prefix.Len <= int64(s.at[0].Pos) {
		return true, nil
	}
	return s.prefix.Matches(f.content())
}

// deleted says whether a file that does not match any more is gone for good, as far
// as can be told.
func (f *tailFile) deleted(inodes inodeIndex) bool {
	if f.f == nil {
		return inodes.deleted(filepath.Dir(f.path), f.id)
	}
	info, err := f.f.Stat()
	if err != nil {
		return false
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && st.Nlink == 0
}

func (f *tailFile) dirDeleted(inodes inodeIndex) bool {
	return errors.Is(inodes.read(filepath.Dir(f.path)).err, fs.ErrNotExist)
}

// known says whether anything is remembered of f.
func (t *taildir) known(f *tailFile) bool {
	_, ok := t.entryOf(f)
	return ok || t.remembered(f.id.Inode) || len(t.renumbered(f)) > 0
}

// remembered says whether anything is stored of the inode, be it of an earlier
// file.
func (t *taildir) remembered(inode uint64) bool { return len(t.stored.byInode[inode]) > 0 }

// expectedPos is where reading will probably go on in a file that was not opened yet.
func (t *taildir) expectedPos(f *tailFile) int64 {
	if entry, ok := t.entryOf(f); ok {
		return entry.Pos
	}
	for _, s := range t.stored.byInode[f.id.Inode] {
		if s.path == f.path && s.couldBeOf(f) {
			return t.safePos(s)
		}
	}
	return f.pos
}

// safePos is the position of s for the position file, which counts after a crash that leaves no
// checkpoint. A file can leave and return while its batches are on their way.
func (t *taildir) safePos(s *storedStream) int64 {
	if e := t.backlog.get(s.name); e.Settled < e.sent {
		return 0
	}
	return int64(s.at[0].Pos)
}

// couldBeOf is false if f has only inherited the inode of s, or its content has ended.
func (s *storedStream) couldBeOf(f *tailFile) bool {
	return !s.ended && (s.born == 0 || f.born == 0 || s.born == f.born)
}

// entryOf is the position file's entry of f: inode and path have to agree. A file
// that is younger than the position file has only inherited both from a rotated log.
func (t *taildir) entryOf(f *tailFile) (position, bool) {
	for _, p := range t.listed[f.id.Inode] {
		if p.Path == f.path && (p.Pos == 0 || f.born <= t.listedAt) {
			return p, true
		}
	}
	return position{}, false
}

// dropEntries forgets the position file's entries whose files did not come within
// the idle time: as with stored streams, their inodes may be other files' later.
func (t *taildir) dropEntries() {
	if len(t.listed) == 0 || !t.entriesExpired() {
		return
	}
	followed := map[uint64]bool{}
	for id := range t.files {
		followed[id.Inode] = true
	}
	maps.DeleteFunc(t.listed, func(inode uint64, _ []position) bool { return !followed[inode] })
}

func (t *taildir) entriesExpired() bool {
	return !t.started.IsZero() && time.Since(t.started) >= t.idle
}

// dropLateEntry forgets the expired entry of a file that has just come. Only look calls dropEntries,
// and the other listings must leave the entries of rotated logs to the search for those.
func (t *taildir) dropLateEntry(m found) {
	if entries, ok := t.listed[m.id.Inode]; ok && t.entriesExpired() {
		t.listed[m.id.Inode] = slices.DeleteFunc(entries, func(p position) bool { return p.Path == m.path })
	}
}

// identify finds out what is remembered of f, and gives it its stream.
func (t *taildir) identify(ctx context.Context, f *tailFile) error {
	if isCopy, err := t.identifyCopy(ctx, f); isCopy || err != nil {
		return err
	}
	t.inheritHeader(f)
	s, pos, err := t.startOf(f)
	if err != nil {
		return err
	}
	if s == nil && t.wasReadRaw(f) {
		t.log.Info("compressed file was read before, without decompressing it; skipping it", "file", f.path)
		pos = f.size
	}
	if old := t.storedOf(f); s == nil && pos == 0 && len(old) > 0 && !f.restarted { // or else begin has said it
		t.log.Warn("file was truncated or rewritten while it was not being tailed; reading it from the start",
			"file", f.path, "read", old[0].at[0].Pos, "size", f.size)
	}
	tail, err := fileio.ChecksumBefore(f.content(), pos)
	if err != nil {
		return err
	}
	t.attach(f, s, pos, pos, tail)
	f.wholeLines = f.wholeLines || pos > 0
	t.resumeChecksum(f, s)
	if s == nil && pos > 0 { // only a checkpoint tells later whether the file was rewritten
		return t.sendPosition(ctx, f)
	}
	return nil
}

func (t *taildir) sendPosition(ctx context.Context, f *tailFile) error {
	return t.send(ctx, record.NewSlab(0), f.sent.at)
}

// attach makes f go on at pos, after the bytes of tail, in s or else in a new stream.
// The position file gets settled, before which nothing has to be read after a crash.
func (t *taildir) attach(f *tailFile, s *storedStream, pos, settled int64, tail fileio.Checksum) {
	delete(t.listed, f.id.Inode)
	f.pos, f.scanned, f.window = pos, pos, fileio.NewReadWindow(tail)
	f.holeEnd, f.fresh = pos, pos == 0
	reserved := t.claimReserved(f)
	if s != nil {
		settled = min(settled, t.safePos(s))
		t.backlog.remove(reserved)
		f.firstPath = cmp.Or(s.path, f.path)
		t.stored.remove(s)
		f.stream, f.generation = s.name, s.generation
		_, f.bounds = batching.Resume(s.at)
	} else if reserved != "" {
		f.stream = reserved
	} else {
		f.stream = t.freshStream(f)
	}
	f.remember()
	t.backlog.add(f.markSent(), f.print, time.Now())
	t.book.set(f.stream, position{Inode: f.id.Inode, Pos: settled, Path: f.path}, f.listed)
	t.book.forget(f.emptyName())
	t.log.Debug("tailing file", "file", f.path, "stream", f.stream, "at", f.pos)
}

// startOf is where reading begins in f, and the stored stream that goes on there, if
// any does.
func (t *taildir) startOf(f *tailFile) (s *storedStream, pos int64, err error) {
	candidates := t.storedOf(f)
	if s, err = newestHeld(candidates, f); err != nil {
		return nil, 0, err
	}
	if entry, ok := t.entryOf(f); ok && t.overrides(entry, t.stored.byInode[f.id.Inode]) {
		// Flume starts again at 0 where its position lies behind the end.
		if entry.Pos > f.size {
			entry.Pos = 0
		}
		return nil, entry.Pos, nil
	}
	if s != nil {
		return s, int64(s.at[0].Pos), nil
	}
	if len(candidates) > 0 && !f.restarted {
		return nil, 0, nil
	}
	// A stream is named after its inode, so a new one takes the position over.
	if s, err = newestHeld(t.renumbered(f), f); s != nil {
		return nil, int64(s.at[0].Pos), nil
	}
	return nil, f.pos, err
}

// overrides says whether an entry of the position file counts before what is stored.
// One that repeats a stored position adds nothing, and knows less of the content.
func (t *taildir) overrides(entry position, stored []*storedStream) bool {
	if t.precedence < entriesWin {
		return !t.remembered(entry.Inode)
	}
	return !slices.ContainsFunc(stored, func(s *storedStream) bool { return int64(s.at[0].Pos) == entry.Pos })
}

// newestHeld is the latest generation among streams whose content f has.
func newestHeld(streams []*storedStream, f *tailFile) (best *storedStream, err error) {
	for _, s := range streams {
		if best != nil && s.generation <= best.generation {
			continue
		}
		held, err := s.heldBy(f)
		if err != nil {
			return nil, err
		}
		if held {
			best = s
		}
	}
	return best, nil
}

// storedOf lists the stored streams that may be of the file: of its inode and birth.
// Device numbers may change with a boot; then the birth or the directory has to agree.
// With Flume's defects the path has to.
func (t *taildir) storedOf(f *tailFile) (streams []*storedStream) {
	for _, s := range t.stored.byInode[f.id.Inode] {
		switch {
		case s.ended, s.born != 0 && s.born != f.born:
		case t.compat && f.listed && s.path != f.path:
		case s.id.Dev != f.id.Dev && s.born == 0 && filepath.Dir(s.path) != filepath.Dir(f.path):
		default:
			streams = append(streams, s)
		}
	}
	return streams
}

// renumbered lists the streams of f's path on another device or in an earlier directory: a volume
// or host that was copied, or a file system without stable inode numbers.
func (t *taildir) renumbered(f *tailFile) (streams []*storedStream) {
	for _, s := range t.stored.byPath[f.path] {
		if (s.id.Dev != f.id.Dev || s.predatesDir()) && len(s.tails) > 0 && !f.verify.failed {
			streams = append(streams, s)
		}
	}
	return streams
}

// predatesDir reports whether the directory of an earlier run's stream was replaced since.
// Two hosts often have the same device numbers. A short log does not count: a new one may well begin like it.
func (s *storedStream) predatesDir() bool {
	return s.left.IsZero() && s.print.n == printMax && birthAt(filepath.Dir(s.path)) > max(s.born, s.mtime)
}

// freshStream is a name that no stored stream and no earlier life of the inode
// has: what is emitted under a stored one counts as stored up to its position.
func (t *taildir) freshStream(f *tailFile) string {
	if least, ok := t.lives[f.id.Inode]; ok {
		f.generation = max(f.generation, least)
		t.lives[f.id.Inode] = f.generation + 1
	}
	for {
		name := f.streamName()
		if t.stored.byName[name] == nil && t.backlog.get(name).Stream == "" {
			return name
		}
		f.generation++
	}
}
