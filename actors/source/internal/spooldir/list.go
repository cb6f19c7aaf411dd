package spooldir

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// spoolList is what waited in the directory when it was last listed, in the
// order in which it is consumed.
type spoolList struct {
	queue     []*spoolFile
	streams   map[string]bool // of all files that were there
	until     time.Time       // when it is too old: a younger or older file may have come
	read      bool            // a file of it was read; until then a new one would begin with the same
	rest      time.Duration   // before the next listing, when there is nothing to read
	contested error           // names a file that another source wants too

	// What is remembered from one listing to the next, by stream.
	marked, markedBefore map[string]bool      // their markers say that they are done
	quiet, quietBefore   map[string]time.Time // since when they are seen unchanged
	receipts             map[string]bool      // names that have one in unconfirmedDir
}

// listFor is how long a listing serves, at least.
const listFor = 500 * time.Millisecond

// nextFile is the next file to be read, or nil at the end of a listing.
func (s *spooldir) nextFile() (*spoolFile, error) {
	if time.Now().After(s.list.until) && (s.list.read || len(s.list.queue) == 0) {
		if err := s.relist(); err != nil {
			return nil, err
		}
	}
	if len(s.list.queue) == 0 {
		s.list.until = time.Time{}
		return nil, nil
	}
	f := s.list.queue[0]
	s.list.queue = s.list.queue[1:]
	return f, nil
}

func (s *spooldir) relist() error {
	begun := time.Now()
	s.list = spoolList{
		streams: map[string]bool{}, receipts: map[string]bool{},
		marked: map[string]bool{}, markedBefore: s.list.marked,
		quiet: map[string]time.Time{}, quietBefore: s.list.quiet,
	}
	if err := s.inPlace(); err != nil {
		return err
	}
	if err := s.listDir(".", nil); err != nil {
		return fmt.Errorf("list %s: %w", s.dir, err)
	}
	s.Report("contested", s.list.contested)
	s.dropStaleReceipts()
	// A large directory is not listed all the time.
	s.list.rest = fileio.RestAfter(time.Since(begun))
	s.list.until = time.Now().Add(max(listFor, 10*time.Since(begun)))
	q := s.list.queue
	switch s.order {
	case "random":
		rand.Shuffle(len(q), func(i, j int) { q[i], q[j] = q[j], q[i] })
	default:
		slices.SortFunc(q, func(x, y *spoolFile) int {
			c := x.mtime.Compare(y.mtime)
			if s.order == "youngest" {
				c = -c
			}
			if c == 0 { // as Flume: the smallest name first
				c = strings.Compare(x.rel, y.rel)
			}
			return c
		})
	}
	return nil
}

// inPlace fails when the directory that is open is not at its path any more: the
// next run opens what is there then.
func (s *spooldir) inPlace() error {
	there, err := os.Stat(s.dir)
	if err != nil {
		return fmt.Errorf("spoolDir: %w", fileio.MissingDir(s.dir, err))
	}
	if open, err := s.root.Stat("."); err != nil || !os.SameFile(there, open) {
		return errors.Join(fmt.Errorf("spoolDir: %s was replaced by another directory", s.dir), err)
	}
	return nil
}

// listDir gets the rivals of the directory above.
func (s *spooldir) listDir(dir string, above []rival) error {
	s.watch.Add(filepath.Join(s.dir, dir))
	d, err := s.root.Open(dir)
	if err != nil {
		return err
	}
	entries, err := d.ReadDir(-1)
	d.Close()
	if err != nil {
		return err
	}
	rivals := s.rivalsIn(dir)
	for _, r := range above {
		if r.Recursive && !s.full(r.ignore, filepath.Base(dir)) {
			rivals = append(rivals, r)
		}
	}
	for _, e := range entries {
		rel := filepath.Join(dir, e.Name())
		if e.IsDir() {
			// A directory below may vanish, or be closed to us.
			if s.enters(e.Name()) {
				if err := s.listDir(rel, rivals); err != nil {
					s.once("dir "+rel, "cannot list directory", "dir", rel, "err", err)
				}
			}
			continue
		}
		if s.wanted(e.Name()) || s.unconfirmedReceipt(rel) != nil {
			s.consider(rel, rivals)
		}
	}
	return nil
}

// enters says whether the files of a directory with this name are read.
func (s *spooldir) enters(name string) bool {
	return s.recursive && !strings.HasPrefix(name, ".") && !s.full(s.ignore, name)
}

// wanted says whether a file's name makes it a candidate.
func (s *spooldir) wanted(name string) bool {
	return !s.isCompleted(name) && !strings.HasPrefix(name, ".") &&
		!s.isCanary(name) && s.full(s.include, name) && !s.full(s.ignore, name)
}

func (s *spooldir) isCompleted(name string) bool { return strings.HasSuffix(name, s.suffix) }

// isCanary knows the test files of a source on the same directory, and of one
// that was killed at its start.
func (s *spooldir) isCanary(name string) bool {
	return strings.HasPrefix(name, "flume-spooldir-perm-check-") && strings.HasSuffix(name, ".canary")
}

func (s *spooldir) full(m interface {
	Full(b []byte) (bool, error)
}, name string) bool {
	ok, err := m.Full([]byte(name))
	if err != nil {
		s.once("pattern "+name, "cannot match file name against the pattern; treating it as no match", "file", name, "err", err)
	}
	return ok
}

// consider queues a file unless it is already on its way or done.
func (s *spooldir) consider(rel string, rivals []rival) {
	info, link, err := s.links.stat(s.root, rel)
	if err != nil {
		if link {
			s.once("link "+rel, "skipping symbolic link", "file", rel, "why", err)
		}
		return // or gone since
	}
	if !info.Mode().IsRegular() {
		s.once("type "+rel, "skipping: not a regular file", "file", rel, "type", info.Mode().Type().String())
		return
	}
	id, ok := fileio.IDOf(info)
	if !ok {
		return
	}
	f := &spoolFile{rel: rel, id: id, size: info.Size(), mtime: info.ModTime(), link: link}
	f.stream = streamName(rel, id.Inode, info)
	f.stream = s.renumbered(f)
	// Somebody may give a file its old name back, to have it read again.
	s.mu.Lock()
	if n := s.ended[f.stream]; n > 0 {
		f.stream = fmt.Sprintf("%s:%d", f.stream, n)
	}
	s.mu.Unlock()
	if s.busy(f) { // first: the keeper writes a receipt before it lets go of the file
		s.list.streams[f.stream] = true
		return
	}
	if s.delivered(f) {
		return
	}
	s.list.streams[f.stream] = true
	if s.contested(rel, rivals) {
		return
	}
	if since, ok := s.list.quietBefore[f.stream]; ok {
		s.list.quiet[f.stream] = since
	}
	s.list.queue = append(s.list.queue, f)
}

// busy says whether a file is being read or waits for being settled. Then a
// change of it is found when it is marked as done.
func (s *spooldir) busy(f *spoolFile) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.named[f.rel], func(other *spoolFile) bool { return other.id == f.id || other.aside == nil })
}

// hold notes that f is on its way. s.mu is held.
func (s *spooldir) hold(f *spoolFile) {
	s.files[f.stream] = f
	s.named[f.rel] = append(s.named[f.rel], f)
}

// letGo takes hold back. s.mu is held.
func (s *spooldir) letGo(f *spoolFile) {
	delete(s.files, f.stream)
	if s.named[f.rel] = slices.DeleteFunc(s.named[f.rel], func(o *spoolFile) bool { return o == f }); len(s.named[f.rel]) == 0 {
		delete(s.named, f.rel)
	}
}

func (s *spooldir) trackerPath(rel string) string {
	return filepath.Join(s.trackerDir, rel+s.suffix)
}

// freeName is a path at or beside path that nothing has yet.
func freeName(path string) string {
	free := path
	for n := 2; ; n++ {
		if _, err := os.Lstat(free); err != nil {
			return free
		}
		free = fmt.Sprintf("%s.%d", path, n)
	}
}
