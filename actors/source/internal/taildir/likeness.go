package taildir

import (
	"io"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// A copy is known by its content. But two logs may also begin alike, so a file whose name
// is not derived from the original's needs the times to agree where the content is short,
// and waits for its original only for a while.

// twinWait is how long a file of an unrelated name waits, unchanged, for the truncation or
// removal of a file with the same content. Tests shorten it.
var twinWait = 10 * time.Second

// fileHead is the first printMax bytes of a file's content.
type fileHead struct {
	bytes  []byte
	packed bool
	prints []fingerprint // by length, as far as they were needed
}

func (h *fileHead) has(print fingerprint) bool {
	if print.n == 0 || print.n > len(h.bytes) {
		return false
	}
	if h.prints == nil {
		h.prints = make([]fingerprint, len(h.bytes)+1)
	}
	if h.prints[print.n].n == 0 {
		h.prints[print.n] = printOfBytes(h.bytes[:print.n])
	}
	return h.prints[print.n] == print
}

// readHead is empty for a file that cannot be read. The error is that of opening it.
func readHead(m found) (*fileHead, error) {
	f, h := &tailFile{id: m.id, path: m.path, opened: new(int)}, new(fileHead)
	if err := f.open(); err != nil {
		return h, err
	}
	defer f.close()
	var content io.Reader = f.f
	if c := codecOf(f.f, f.path); c != nil {
		plain, err := c.reader(f.f)
		if h.packed, content = true, plain; err != nil {
			return h, nil
		}
		defer func() { _ = plain.Close() }()
	}
	h.bytes, _ = io.ReadAll(io.LimitReader(content, printMax))
	return h, nil
}

// endedBy is when the file of s was last known to have its content, at the latest.
func (cf *copyFinder) endedBy(s *storedStream) time.Time {
	if s.lost.IsZero() {
		return cf.files.started
	}
	return s.lost
}

// timesAgree reports whether a file with the content of s, last changed at mtime, may have
// been made from the file of s: before that lost its content, and not long after it was
// read unless a new log has taken its name.
func (cf *copyFinder) timesAgree(s *storedStream, mtime time.Time) bool {
	age := mtime.Sub(time.Unix(0, s.mtime))
	return age > -clockSlack && !mtime.After(cf.endedBy(s)) && (age < copyAgeMax || cf.files.byPath[s.path] != nil)
}

// mayBeCopy reports whether f, which has the content of s, counts as its copy.
func (cf *copyFinder) mayBeCopy(f *tailFile, s *storedStream) bool {
	// Compressing gives a log a later time. A later plain file is a job's next log, however like the last.
	packed := f.gzip != nil && int64(s.at[0].Pos) >= fileio.WindowBytes && len(s.tails) > 0
	return rotatedFrom(f.path, s.path) || packed || cf.timesAgree(s, f.mtime)
}

// predates reports whether f was last written before other was created. It is then an earlier log,
// even if other begins with all of its text.
func (f *tailFile) predates(other *tailFile) bool {
	written := f.mtime
	if f.gzip != nil {
		written = written.Add(clockSlack)
	}
	return written.UnixNano() < other.born && written.Before(other.mtime)
}

// mayBeShortCopy reports whether f, which begins like s and ends before its position, counts
// as its copy. Lines written between the copy and the truncation may have been read. The
// checksum of those is of no use, so the times have to agree.
func mayBeShortCopy(f *tailFile, s *storedStream) bool {
	age := time.Unix(0, s.mtime).Sub(f.mtime)
	if rotatedFrom(f.path, s.path) {
		return age >= 0 && age < copyAgeMax
	}
	return age >= 0 && age < twinWait && s.print.n == printMax && f.born >= s.born
}

// suspicion is the state of a file while it may be a copy.
type suspicion struct {
	ends           [2]fileio.Checksum // of its first and last bytes
	since, changed time.Time
}

// expired reports whether the file has had the content of another for too long to be its copy.
func (s *suspicion) expired() bool {
	return time.Since(s.changed) > twinWait || time.Since(s.since) > copyAgeMax
}
