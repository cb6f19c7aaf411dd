package taildir

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// storedStream is what is stored of a file that is not followed.
type storedStream struct {
	name          string
	id            fileio.FileID // when the stream began
	generation    int
	at            []api.Checkpoint  // of the channels, lowest first; never empty
	tails         []fileio.Checksum // of those that have one
	read          fileio.Checksum   // of all that was read up to at[0]
	prefix        fileio.Checksum   // see identity; it may go beyond what was read
	path          string            // "" if the checkpoint's data is unreadable; no file holds it then
	print         fingerprint
	born          int64     // see birth; 0 if unknown
	left          time.Time // when the file went away; zero: in an earlier run
	lost          time.Time // when its file was seen to have lost the content; zero: in an earlier run
	searched      bool      // recovery has looked for the rest of its content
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

// couldBeOf is false if f has only inherited the inode of s, or its content has ended.
func (s *storedStream) couldBeOf(f *tailFile) bool {
	return !s.ended && (s.born == 0 || f.born == 0 || s.born == f.born)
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

// predatesDir reports whether the directory of an earlier run's stream was replaced since.
// Two hosts often have the same device numbers. A short log does not count: a new one may well begin like it.
func (s *storedStream) predatesDir() bool {
	return s.left.IsZero() && s.print.n == printMax && birthAt(filepath.Dir(s.path)) > max(s.born, s.mtime)
}

// isAt tells by birth, or else by content, whether m is the file of the stream. One
// that is there and cannot be opened may be.
func (s *storedStream) isAt(m found) bool {
	f := &tailFile{id: m.id, path: m.path, size: m.size, opened: new(int)}
	if err := f.open(); err != nil {
		return m.id == s.id && !vanishedBy(err)
	}
	defer f.close()
	if s.born != 0 {
		return s.born == f.born
	}
	held, _ := s.heldBy(f)
	return held
}

// isIn reports whether the open, uncompressed file f has the content of s now.
func (s *storedStream) isIn(f *tailFile) bool {
	info, err := f.f.Stat()
	if err != nil {
		return false
	}
	held, _ := s.heldBy(&tailFile{f: f.f, size: info.Size()})
	return held
}

// finishedWith reports whether s was read to the end of a compressed file like this one.
func (s *storedStream) finishedWith(info os.FileInfo) bool {
	return len(s.at) == 1 && len(s.tails) == 1 && s.packed == info.Size() && s.mtime == info.ModTime().UnixNano()
}

func readEarlier(x, y *storedStream) int { return cmp.Compare(x.mtime, y.mtime) }

// storedIndex holds the stored streams of files that are not followed, by name, by
// inode and by path.
type storedIndex struct {
	byName  map[string]*storedStream
	byInode map[uint64][]*storedStream
	byPath  map[string][]*storedStream
}

func newStoredIndex() storedIndex {
	return storedIndex{map[string]*storedStream{}, map[uint64][]*storedStream{}, map[string][]*storedStream{}}
}

func (x storedIndex) add(s *storedStream) {
	x.byName[s.name] = s
	x.byInode[s.id.Inode] = append(x.byInode[s.id.Inode], s)
	x.byPath[s.path] = append(x.byPath[s.path], s)
}

func (x storedIndex) remove(s *storedStream) {
	delete(x.byName, s.name)
	removeFrom(x.byInode, s.id.Inode, s)
	removeFrom(x.byPath, s.path, s)
}

func removeFrom[K comparable](m map[K][]*storedStream, key K, s *storedStream) {
	m[key] = slices.DeleteFunc(m[key], func(o *storedStream) bool { return o == s })
	if len(m[key]) == 0 {
		delete(m, key)
	}
}
