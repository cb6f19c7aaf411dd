package spooldir

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/deserializer"
	"github.com/sluicehq/sluice/actors/source/internal/writers"
)

// probeLease is replaced by tests, for file systems and users that get no lease.
var probeLease = writers.Probe

// errNotReady says that a file is left for a later listing.
var errNotReady = errors.New("file is still being written")

// writersOf says whether somebody has f, which is open as file, open for writing.
func (s *spooldir) writersOf(f *spoolFile, file *os.File) writers.State {
	w := probeLease(file)
	if w == writers.Unknown && !f.link { // the directory's events say nothing of a link's target
		w = s.watch.Of(filepath.Join(s.dir, f.rel))
	}
	switch {
	case w == writers.Created && f.size == 0:
		return writers.Open
	case w == writers.Created:
		return writers.Unknown
	}
	return w
}

// awaitWriters is errNotReady while f must not be read: it has a writer, or may have
// one and has changed within the quiet period.
func (s *spooldir) awaitWriters(f *spoolFile, file *os.File) error {
	switch s.writersOf(f, file) {
	case writers.None:
		return nil
	case writers.Open:
		if time.Since(f.mtime) > time.Minute {
			s.once("open "+f.stream, "file is open for writing; waiting until it is closed", "file", f.rel)
		}
		return errNotReady
	}
	quiet := s.quiet
	if quiet > 0 && !s.compat && s.read.EndsWithinLine(f.rel, file, f.size) {
		quiet = deserializer.QuietWithinLine(quiet)
	}
	if quiet == 0 || time.Since(f.mtime) >= quiet {
		return nil
	}
	// The file's time may be of another machine's clock, and lie ahead of ours.
	since, ok := s.list.quiet[f.stream]
	if !ok {
		since = time.Now()
	}
	if time.Since(since) >= quiet {
		return nil
	}
	s.list.quiet[f.stream] = since
	s.once("quiet", "cannot tell whether files are still being written (other owner, or network file system); each is read once it is unchanged for quietPeriod, or longer if it ends within a line",
		"file", f.rel, "quietPeriod", s.quiet)
	return errNotReady
}
