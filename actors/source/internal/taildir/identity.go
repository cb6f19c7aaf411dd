package taildir

import (
	"bytes"
	"context"
	"io"
	"math"
	"slices"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// prefixMax is how much text tells a log from the others of its path. Their fingerprints do
// not: all may begin with the same header, or with NULs.
const prefixMax = 64 << 10

// identity describes a log as it was last seen. Files with equal prefixes are copies of one log.
type identity struct {
	Path string `json:"path"`
	// Prefix covers up to prefixMax bytes after the leading NULs. It is empty if none were seen.
	Prefix fileio.Checksum `json:"prefix"`
	Inode  uint64          `json:"inode"`
	Born   int64           `json:"born"`
	MTime  int64           `json:"mtime"`
	// FirstMTime is the time that it had when it was first seen. A shorter file from before is an earlier log.
	FirstMTime int64 `json:"firstMtime,omitempty"`
	// Rotated says that this is of a rotated file, so another file with a longer prefix is another log.
	Rotated bool `json:"rotated,omitempty"`
	// Followed says that another stream has that file and delivers it, also after its next rotation.
	Followed bool `json:"followed,omitempty"`
}

func (id identity) end() int64 { return id.Prefix.From + id.Prefix.Len }

// sample is the identity of a rotated file, without a path, and the bytes of its prefix.
type sample struct {
	identity
	text []byte
}

func readSample(ctx context.Context, m found) (sample, error) {
	f := &tailFile{id: m.id, path: m.path, mtime: m.mtime, opened: new(int)}
	if err := f.open(); err != nil {
		return sample{}, err
	}
	defer f.close()
	return f.sample(ctx)
}

// sample decompresses the open file f, if need be, only as far as its prefix.
func (f *tailFile) sample(ctx context.Context) (c sample, err error) {
	var content io.ReaderAt = f.f
	if codec := codecOf(f.f, f.path); codec != nil {
		plain := newGzipContent(ctx, f, codec)
		defer plain.release()
		content = &plain.window
	}
	from, err := zerosEnd(content, 0, math.MaxInt64)
	if err != nil {
		return c, err
	}
	if c.text, err = io.ReadAll(io.NewSectionReader(content, from, prefixMax)); err != nil {
		return c, err
	}
	c.identity = identity{Prefix: checksumAt(from, c.text), Inode: f.id.Inode, Born: f.born, MTime: f.mtime.UnixNano(), Rotated: true}
	return c, nil
}

func checksumAt(from int64, text []byte) fileio.Checksum {
	sum, _ := fileio.ChecksumOf(bytes.NewReader(text), 0, int64(len(text))) // the range is all of text
	sum.From = from
	return sum
}

func (c sample) head() *fileHead {
	head := make([]byte, min(c.end(), printMax))
	copy(head[min(c.Prefix.From, printMax):], c.text)
	return &fileHead{bytes: head}
}

// extends reports whether c has all that was seen of id.
func (c sample) extends(id identity) bool {
	n := id.Prefix.Len
	return n == 0 || n <= c.Prefix.Len && checksumAt(c.Prefix.From, c.text[:n]) == id.Prefix
}

// is reports whether c is a copy of the log id, or its very file, which may have grown.
func (c sample) is(id identity) bool {
	sameFile := c.Inode == id.Inode && c.Born == id.Born && c.Born != 0
	return id.Prefix.Len > 0 && (c.Prefix == id.Prefix || sameFile && c.extends(id))
}

// contradicts reports whether c is certainly another log than id.
func (c sample) contradicts(id identity) bool {
	if id.Rotated {
		return !c.is(id)
	}
	shorter := c.Prefix.From == id.Prefix.From && c.Prefix.Len < id.Prefix.Len && c.MTime >= id.FirstMTime
	return !shorter && !c.extends(id)
}

// extendPrefix returns a prefix of the open, uncompressed file f as it is after f has grown to size.
func (f *tailFile) extendPrefix(prefix fileio.Checksum, size int64) (_ fileio.Checksum, err error) {
	if prefix.Len == 0 {
		if prefix.From, err = zerosEnd(f.f, 0, size); err != nil {
			return prefix, err
		}
	}
	return prefix.Extend(f.f, min(size, prefix.From+prefixMax))
}

// has reports whether f, which may be nil, has the bytes of prefix now.
func (f *tailFile) has(prefix fileio.Checksum) (same bool) {
	if f != nil {
		f.peek(func() { same, _ = prefix.Matches(f.f) })
	}
	return same
}

// isKnown reports whether c, which was rotated from path, is a log that has a stream or needs none.
func (cf *copyFinder) isKnown(c sample, path string) bool {
	same := func(id identity) bool {
		switch {
		case !c.is(id):
			return false
		case c.Prefix != id.Prefix: // a file that had only the header may have been overwritten
			return !cf.files.byPath[path].has(id.Prefix)
		}
		// Two followed logs may have the same text.
		return cf.files.byPath[id.Path] == nil || rotatedBeside(id.Path, path)
	}
	return slices.ContainsFunc(cf.finished.list, same) || cf.backlog.hasIdentity(same)
}

// isTaken reports whether c is known as another log than that of s.
func (cf *copyFinder) isTaken(c sample, s *storedStream) bool {
	return !c.is(cf.backlog.get(s.name).identity) && cf.isKnown(c, s.path)
}

// findRotated gives s, whose file has lost its content, the identity of the one file that it was rotated to.
// If little of s was seen, several may fit: then it is the first one since.
func (cf *copyFinder) findRotated(ctx context.Context, s *storedStream) {
	e := cf.backlog.get(s.name)
	if e.identity.Rotated {
		return
	}
	seen := max(s.mtime, e.identity.MTime)
	var best identity
	bestFit := fitsNot
	for f := range cf.copiesOf(ctx, s, e.Size > int64(s.at[0].Pos)) {
		// The file at that path has the next log, which may begin alike. Where copies are recognized,
		// nothing says yet that another stream has that.
		if f.path == s.path && cf.files.byPath[f.path] != nil && (f.id == s.id || cf.copies.recognized && e.Size <= int64(s.at[0].Pos)) {
			continue
		}
		c, err := f.sample(ctx)
		if err != nil {
			continue
		}
		if fit := cf.fitOf(ctx, f, c, s, seen); fit > bestFit || fit == bestFit && c.MTime > best.MTime {
			best, bestFit = c.identity, fit
			best.Followed = cf.isTaken(c, s) && cf.files.readsAnyway(f.id, f.path, codecOf(f.f, f.path) != nil)
		}
		if bestFit == fitsFully {
			break
		}
	}
	if bestFit != fitsNot && ctx.Err() == nil {
		best.Path = s.path
		s.prefix = best.Prefix
		cf.backlog.identify(s.name, best)
	}
}

// fit ranks the files that a stream may have been rotated to.
type fit int

const (
	fitsNot     fit = iota
	fitsTime        // it is too short to compare, and the log grew between the copy and the truncation
	fitsContent     // it is older than the log's last change; some compressors round times down
	fitsFully
)

// fitOf compares the open file f, whose sample is c, with s, whose log had the time seen.
func (cf *copyFinder) fitOf(ctx context.Context, f *tailFile, c sample, s *storedStream, seen int64) fit {
	id := cf.backlog.get(s.name).identity
	pos := int64(s.at[0].Pos)
	if c.Prefix == id.Prefix && c.Prefix.Len == prefixMax {
		return fitsFully
	}
	if c.contradicts(id) {
		return fitsNot
	}
	taken := cf.isTaken(c, s)
	if taken && pos < c.end() && !cf.files.readsAnyway(f.id, f.path, codecOf(f.f, f.path) != nil) {
		return fitsNot
	}
	continues := f.continues(ctx, s)
	switch {
	case continues && c.extends(id) && c.MTime >= seen:
		return fitsFully
	case continues && c.extends(id):
		return fitsContent
	case taken, c.MTime > seen:
		return fitsNot
	case continues, f.size < pos:
		return fitsTime
	}
	return fitsNot
}
