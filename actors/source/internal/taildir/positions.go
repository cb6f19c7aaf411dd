package taildir

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/topologies"
)

// positions knows where reading resumes in each file. It owns the stored streams and Flume's position
// file, and gives files their streams. It emits nothing.
//
// A stream is one content of one inode, and the unit that has a checkpoint. Invariants:
//   - A stream that is attached to a followed file is not in stored.
//   - A new stream never gets the name of one that may still have a checkpoint. The channel would take
//     its first lines for repeats, and drop them.
//   - The position file has no position beyond what is acknowledged, since it counts after a crash
//     that leaves no checkpoint.
type positions struct {
	log        *slog.Logger
	dir        string // the source's own folder
	path       string // of the position file
	setting    string // see chosenPositionFile
	writeEvery time.Duration
	compat     bool // a renamed file is read again, as in Flume
	skipToEnd  bool
	copies     copyPolicy

	groups  fileGroups
	backlog *backlog

	// atStart has the checkpoints as the channels had them when the source was made. It never changes.
	atStart map[string][]api.Checkpoint
	// stored has the streams whose file is not followed, or has not had its first turn.
	stored storedIndex
	// ended has the streams whose checkpoints wait to be dropped, oldest first.
	ended []endedStream
	// nextGeneration has, by inode, a generation above those of all its stored streams.
	nextGeneration map[uint64]int

	// entries has what the position file said at the start, by inode. An entry goes once its file has a
	// stream, so that it cannot apply to a later file with that inode.
	entries map[uint64][]position
	// entriesAt is when that file was written, in the unit of birth.
	entriesAt  int64
	precedence precedence // of entries over stored

	// These are set by load.
	resumed      bool // this is not the source's first start
	backlogStale bool // the saved backlog does not describe the last run; see ranWithoutReceipt
	claim        claim
	writer       *positionWriter
}

func newPositions(settings topologies.Settings, env api.Env, copies copyPolicy, groups fileGroups, backlog *backlog) (*positions, error) {
	path, err := expandHome(settings.String("positionFile"))
	if err != nil {
		return nil, fmt.Errorf("%s: positionFile: %w", settings.Name(), err)
	}
	return &positions{
		log:            env.Log,
		dir:            env.Dir,
		path:           path,
		setting:        chosenPositionFile(settings.String("positionFile"), env),
		writeEvery:     settings.Duration("writePosInterval"),
		compat:         env.Compat,
		skipToEnd:      settings.Bool("skipToEnd"),
		copies:         copies,
		groups:         groups,
		backlog:        backlog,
		atStart:        env.Checkpoints,
		stored:         newStoredIndex(),
		nextGeneration: map[uint64]int{},
	}, nil
}

// endedStream is the stream of a file that was truncated or is gone, and the version of the
// position file that no longer has its position.
type endedStream struct {
	name    string
	version uint64
}

// end has the checkpoint of a stream dropped, once all that was sent of it is acknowledged.
func (ps *positions) end(stream string) { ps.ended = append(ps.ended, endedStream{name: stream}) }

// drop ends a stored stream. If another file has its inode, the position file may have lent that one
// the position, so the checkpoint stays until the file is written without it.
func (ps *positions) drop(s *storedStream, inodeReused bool) {
	ps.stored.remove(s)
	ended := endedStream{name: s.name}
	if inodeReused {
		ended.version = ps.writer.forget(s.name)
	}
	ps.ended = append(ps.ended, ended)
}

// forgettable returns the first ended streams, as far as they have no batch in flight and no entry in
// the position file.
func (ps *positions) forgettable() []endedStream {
	for i, s := range ps.ended {
		if e := ps.backlog.get(s.name); !ps.writer.reached(s.version) || e.Acked < e.sent {
			return ps.ended[:i]
		}
	}
	return ps.ended
}

// forgot says that the checkpoints of the first n ended streams are dropped.
func (ps *positions) forgot(n int) { ps.ended = ps.ended[n:] }

// noteGeneration keeps freshStream from giving the inode that generation again.
func (ps *positions) noteGeneration(inode uint64, generation int) {
	ps.nextGeneration[inode] = max(ps.nextGeneration[inode], generation+1)
}

// keepEntries forgets the position file's entries of all other inodes.
func (ps *positions) keepEntries(inodes map[uint64]bool) {
	maps.DeleteFunc(ps.entries, func(inode uint64, _ []position) bool { return !inodes[inode] })
}

// known says whether anything is remembered of f.
func (ps *positions) known(f *tailFile) bool {
	_, ok := ps.entryOf(f)
	return ok || ps.remembered(f.id.Inode) || len(ps.renumbered(f)) > 0
}

// remembered says whether anything is stored of the inode, be it of an earlier
// file.
func (ps *positions) remembered(inode uint64) bool { return len(ps.stored.byInode[inode]) > 0 }

// expectedPos is where reading will probably go on in a file that was not opened yet.
func (ps *positions) expectedPos(f *tailFile) int64 {
	if entry, ok := ps.entryOf(f); ok {
		return entry.Pos
	}
	for _, s := range ps.stored.byInode[f.id.Inode] {
		if s.path == f.path && s.couldBeOf(f) {
			return ps.safePos(s)
		}
	}
	return f.pos
}

// safePos is the position of s for the position file, which counts after a crash that leaves no
// checkpoint. A file can leave and return while its batches are in flight.
func (ps *positions) safePos(s *storedStream) int64 {
	if e := ps.backlog.get(s.name); e.Acked < e.sent {
		return 0
	}
	return int64(s.at[0].Pos)
}

// entryOf is the position file's entry of f: inode and path have to agree. A file
// that is younger than the position file has only inherited both from a rotated log.
func (ps *positions) entryOf(f *tailFile) (position, bool) {
	for _, p := range ps.entries[f.id.Inode] {
		if p.Path == f.path && (p.Pos == 0 || f.born <= ps.entriesAt) {
			return p, true
		}
	}
	return position{}, false
}

// dropEntry forgets the position file's entry for the inode and path of m.
func (ps *positions) dropEntry(m found) {
	if entries, ok := ps.entries[m.id.Inode]; ok {
		ps.entries[m.id.Inode] = slices.DeleteFunc(entries, func(p position) bool { return p.Path == m.path })
	}
}

// confirmed reports whether the position file has the position of s.
func (ps *positions) confirmed(s *storedStream) bool {
	return slices.ContainsFunc(ps.entries[s.id.Inode], func(p position) bool { return p.Pos == int64(s.at[0].Pos) })
}

// readByOthers reports whether Flume or another source may have read the logs since the last run.
func (ps *positions) readByOthers() bool { return ps.precedence >= entriesWin && len(ps.entries) > 0 }

// mayBeReadByOthers is readByOthers for one log: not if the position file still has it where this source left it.
func (ps *positions) mayBeReadByOthers(log string) bool {
	return ps.readByOthers() && !slices.ContainsFunc(ps.stored.byPath[log], ps.confirmed)
}

// wasFollowed reports whether s was the latest stream of a matching file when the position file was last written.
func (ps *positions) wasFollowed(s *storedStream) bool {
	isLater := func(other *storedStream) bool { return other != s && other.mtime >= s.mtime }
	isEntry := func(p position) bool { return p.Path == s.path && p.Pos > 0 }
	return s.matched && slices.ContainsFunc(ps.entries[s.id.Inode], isEntry) && !slices.ContainsFunc(ps.stored.byInode[s.id.Inode], isLater)
}

// reserve finds or names the stream of an open file before its first turn, since the file may be rotated first.
func (ps *positions) reserve(f *tailFile) {
	if f.lookAhead() != nil {
		return
	}
	if f.print.n == 0 {
		ps.expect(f, 0)
		return
	}
	s, pos, err := ps.startOf(f)
	if s != nil || err != nil {
		f.reserved = s
		return
	}
	head := make([]byte, f.print.n)
	if _, err := f.f.ReadAt(head, 0); err != nil || printOfBytes(head) != f.print {
		return
	}
	if ps.copies.recognized && (ps.copies.plain || !f.listed) && ps.backlog.begins(head) {
		return // its turn tells whether it is a copy
	}
	tail, err := fileio.ChecksumBefore(f.f, pos)
	if err != nil {
		return
	}
	ahead := tailFile{stream: ps.freshStream(f), pos: pos, data: f.data, mtime: f.mtime, window: fileio.NewReadWindow(tail)}
	f.reserved = ahead.storedAtPos()
	ps.backlog.add(f.reserved.at[0], f.print, time.Now())
	ps.backlog.estimateLines(ahead.stream, head)
	ps.expect(f, pos)
}

// expect corrects the position file's entry of a file without a stream, which may be that of an earlier file with its inode.
func (ps *positions) expect(f *tailFile, pos int64) {
	ps.writer.forget(f.emptyName())
	ps.writer.set(f.emptyName(), position{Inode: f.id.Inode, Pos: pos, Path: f.path}, f.listed)
}

// claimReserved returns the name that reserve has made for f, or "".
func (ps *positions) claimReserved(f *tailFile) string {
	s := f.reserved
	f.reserved = nil
	if s == nil || ps.stored.byName[s.name] != nil {
		return ""
	}
	if int64(s.at[0].Pos) != f.pos { // it has turned out to be a copy
		ps.backlog.remove(s.name)
		return ""
	}
	return s.name
}

// attach makes f go on at pos, after the bytes of tail, in s or else in a new stream.
// The position file gets the offset acked: a start without a checkpoint need read nothing before that.
func (ps *positions) attach(f *tailFile, s *storedStream, pos, acked int64, tail fileio.Checksum) {
	// The entry is used up. It would otherwise apply again after a truncation.
	delete(ps.entries, f.id.Inode)
	f.pos, f.scanned, f.window = pos, pos, fileio.NewReadWindow(tail)
	f.holeEnd, f.fresh = pos, pos == 0
	reserved := ps.claimReserved(f)
	if s != nil {
		acked = min(acked, ps.safePos(s))
		ps.backlog.remove(reserved)
		f.firstPath = cmp.Or(s.path, f.path)
		ps.stored.remove(s)
		f.stream, f.generation = s.name, s.generation
		_, f.bounds = batching.Resume(s.at)
	} else if reserved != "" {
		f.stream = reserved
	} else {
		f.stream = ps.freshStream(f)
	}
	f.remember()
	ps.backlog.add(f.markSent(), f.print, time.Now())
	ps.writer.set(f.stream, position{Inode: f.id.Inode, Pos: acked, Path: f.path}, f.listed)
	ps.writer.forget(f.emptyName())
	ps.log.Debug("tailing file", "file", f.path, "stream", f.stream, "at", f.pos)
}

// detach starts f from 0 in a new stream: it was truncated, or its inode holds
// another file now.
func (ps *positions) detach(f *tailFile) {
	ps.log.Info("file was truncated or rewritten; reading it from the start", "file", f.path, "read", f.pos, "size", f.size)
	old := f.stream
	f.stream, f.pos, f.scanned, f.bounds, f.window = "", 0, 0, nil, fileio.ReadWindow{}
	f.print, f.data, f.mtime = fingerprint{}, nil, time.Time{}
	f.generation, f.split = f.generation+1, false
	ps.writer.forget(f.emptyName())
	f.reset = false
	f.head = nil
	f.csv = csvState{header: f.csv.header}
	f.copiedSize = 0
	f.restarted = true
	f.suspect, f.firstPath = suspicion{}, f.path
	if old == "" {
		return
	}
	if version := ps.writer.forget(old); !ps.copies.recognized { // or else it is kept, for its copies
		ps.ended = append(ps.ended, endedStream{old, version})
	}
}

// startOf is where reading begins in f, and the stored stream that goes on there, if
// any does.
func (ps *positions) startOf(f *tailFile) (s *storedStream, pos int64, err error) {
	candidates := ps.storedOf(f)
	if s, err = newestHeld(candidates, f); err != nil {
		return nil, 0, err
	}
	if entry, ok := ps.entryOf(f); ok && ps.overrides(entry, ps.stored.byInode[f.id.Inode]) {
		// Flume starts again at 0 where its position lies behind the end.
		if entry.Pos > f.size {
			entry.Pos = 0
		}
		return nil, entry.Pos, nil
	}
	if s != nil {
		return s, int64(s.at[0].Pos), nil
	}
	// It was rewritten while the source was down, so all of it is new, even with skipToEnd.
	if len(candidates) > 0 && !f.restarted {
		return nil, 0, nil
	}
	// A stream is named after its inode, so a new one takes the position over.
	s, err = newestHeld(ps.renumbered(f), f)
	if s != nil {
		return nil, int64(s.at[0].Pos), nil
	}
	return nil, f.pos, err
}

// overrides says whether an entry of the position file counts before what is stored.
// One that repeats a stored position adds nothing, and knows less of the content.
func (ps *positions) overrides(entry position, stored []*storedStream) bool {
	if ps.precedence < entriesWin {
		return !ps.remembered(entry.Inode)
	}
	return !slices.ContainsFunc(stored, func(s *storedStream) bool { return int64(s.at[0].Pos) == entry.Pos })
}

// storedOf lists the stored streams that may be of the file: of its inode and birth.
// Device numbers may change with a boot; then the birth or the directory has to agree.
// With Flume's defects the path has to.
func (ps *positions) storedOf(f *tailFile) (streams []*storedStream) {
	for _, s := range ps.stored.byInode[f.id.Inode] {
		switch {
		case s.ended, s.born != 0 && s.born != f.born:
		case ps.compat && f.listed && s.path != f.path:
		case s.id.Dev != f.id.Dev && s.born == 0 && filepath.Dir(s.path) != filepath.Dir(f.path):
		default:
			streams = append(streams, s)
		}
	}
	return streams
}

// renumbered lists the streams of f's path on another device or in an earlier directory: a volume
// or host that was copied, or a file system without stable inode numbers.
func (ps *positions) renumbered(f *tailFile) (streams []*storedStream) {
	for _, s := range ps.stored.byPath[f.path] {
		if (s.id.Dev != f.id.Dev || s.predatesDir()) && len(s.tails) > 0 && !f.verify.failed {
			streams = append(streams, s)
		}
	}
	return streams
}

// freshStream is a name that no stored stream and no earlier generation of the inode has: what is emitted
// under a stored one counts as stored up to its position.
func (ps *positions) freshStream(f *tailFile) string {
	if least, ok := ps.nextGeneration[f.id.Inode]; ok {
		f.generation = max(f.generation, least)
		ps.nextGeneration[f.id.Inode] = f.generation + 1
	}
	for {
		name := f.streamName()
		if ps.stored.byName[name] == nil && ps.backlog.get(name).Stream == "" {
			return name
		}
		f.generation++
	}
}

// resumeChecksum gives f, just attached to s or a new stream, the checksum of what earlier runs have read.
func (ps *positions) resumeChecksum(f *tailFile, s *storedStream) {
	if s == nil {
		s, _ = newestHeld(ps.renumbered(f), f) // reading meets the same error
	}
	if s != nil && s.read.From+s.read.Len == f.pos {
		f.window.All = s.read
		f.markSent()
	}
}

// inheritHeader gives f the header line of the last content of its inode.
func (ps *positions) inheritHeader(f *tailFile) {
	if f.csv.header != nil {
		return
	}
	generation := -1
	for _, s := range ps.storedOf(f) {
		sameFile := s.born == f.born && (f.born != 0 || s.path == f.path)
		if sameFile && s.generation > generation {
			f.csv.header = s.csvHeader
			generation = s.generation
		}
	}
}

// wasReadRaw reports whether Flume, or a run with gzipFiles = raw, has read the bytes of the compressed
// file f. It has delivered the lines from the log that f was made of.
func (ps *positions) wasReadRaw(f *tailFile) bool {
	if f.gzip == nil || f.reset {
		return false
	}
	for _, s := range slices.Concat(ps.storedOf(f), ps.renumbered(f), ps.rawStreamsLike(f)) {
		if s.isIn(f) {
			ps.backlog.end(s.name) // its unread bytes are no loss
			return true
		}
	}
	entry, listed := ps.entryOf(f)
	if !listed || ps.precedence < entriesWin || entry.Pos == 0 || entry.Pos > f.gzip.packed {
		return false
	}
	last := make([]byte, 1)
	_, err := f.f.ReadAt(last, entry.Pos-1)
	return err == nil && (last[0] == '\n' || entry.Pos == f.gzip.packed)
}

// resumeFinished takes up the stream of a compressed file that was read to its end and
// has not changed, so that a start does not decompress all old logs.
func (ps *positions) resumeFinished(f *tailFile) {
	info, err := f.f.Stat()
	if err != nil {
		return
	}
	for _, s := range ps.storedOf(f) {
		if !s.finishedWith(info) {
			continue
		}
		size := int64(s.at[0].Pos)
		f.gzip.packed, f.gzip.mtime, f.gzip.size = info.Size(), info.ModTime(), size
		f.size, f.mtime, f.print = size, info.ModTime(), s.print
		ps.attach(f, s, size, size, s.tails[0])
		return
	}
}

// isFinished reports whether the compressed file f is stored as read to its end.
func (ps *positions) isFinished(f *tailFile, info os.FileInfo) bool {
	return slices.ContainsFunc(ps.storedOf(f), func(s *storedStream) bool { return s.finishedWith(info) })
}
