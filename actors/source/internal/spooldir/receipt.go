package spooldir

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/deserializer"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// receipt says how much of a file was delivered. It is kept for a file that stays in
// the directory and may be written again, so that what comes later is read too.
type receipt struct {
	Size  int64           `json:"size"`
	MTime int64           `json:"mtime"` // ns since 1970
	Pos   uint64          `json:"pos"`   // as the deserializer counts
	Head  fileio.Checksum `json:"head"`
	Tail  fileio.Checksum `json:"tail"`
	// Unknown says that nobody could tell whether the file had a writer.
	Unknown bool `json:"unknown,omitempty"`
}

// unconfirmedDir, in trackerDir, has the receipts of files that might have had a writer
// when they were done. With trackingPolicy tracker_dir the marker is the receipt.
const unconfirmedDir = ".unconfirmed"

// deleteAfter is how long a file whose writers are unknown has to be unchanged before
// it is deleted. Tests shorten it.
var deleteAfter = time.Hour

func newReceipt(f *spoolFile, file io.ReaderAt) (r receipt, err error) {
	r = receipt{Unknown: f.unknown, Size: f.size, MTime: f.mtime.UnixNano(), Pos: max(f.last.Pos, 1) - 1}
	if r.Head, err = fileio.ChecksumOf(file, 0, min(f.size, fileio.WindowBytes)); err != nil {
		return r, deserializer.ShortRead(err)
	}
	if r.Tail, err = fileio.ChecksumBefore(file, f.size); err != nil {
		return r, deserializer.ShortRead(err)
	}
	return r, nil
}

func (r *receipt) covers(f *spoolFile) bool { return r.Size == f.size && r.MTime == f.mtime.UnixNano() }

// resumeAt is where the undelivered part of the file begins: 0 if it was rewritten.
func (r *receipt) resumeAt(file io.ReaderAt) (uint64, error) {
	for _, c := range []fileio.Checksum{r.Head, r.Tail} {
		if same, err := c.Matches(file); !same {
			return 0, err
		}
	}
	return r.Pos, nil
}

// usesMarkers says that files stay as they are and a marker tells that they are done.
func (s *spooldir) usesMarkers() bool { return s.track && !s.delete }

func (s *spooldir) receiptPath(rel string) string {
	if s.usesMarkers() {
		return s.trackerPath(rel)
	}
	return filepath.Join(s.trackerDir, unconfirmedDir, rel)
}

// readReceipt is nil for an empty marker, as Flume writes them.
func readReceipt(path string) (*receipt, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	r := new(receipt)
	if json.NewDecoder(io.LimitReader(f, 1<<10)).Decode(r) != nil {
		return nil, nil
	}
	return r, nil
}

// writeReceipt notes that f, now called rel, is delivered to its end. Only the name is
// made durable: a marker that is empty after a power cut still says "done".
func (s *spooldir) writeReceipt(f *spoolFile, rel string, file io.ReaderAt) error {
	r, err := newReceipt(f, file)
	if err != nil {
		return err
	}
	text, _ := json.Marshal(r) // numbers only
	path := s.receiptPath(rel)
	if f.receipt != nil || !s.usesMarkers() {
		err = fileio.ReplaceFile(path, text)
	} else if err = os.MkdirAll(filepath.Dir(path), 0o755); err == nil {
		s.changes(path)
		err = os.WriteFile(path, text, 0o644)
	}
	if err == nil && !s.usesMarkers() {
		s.mu.Lock()
		s.unconfirmed[rel] = &r
		s.mu.Unlock()
	}
	return err
}

// dropReceipt forgets the receipt of an unconfirmed file, if there is one.
func (s *spooldir) dropReceipt(rel string) {
	s.mu.Lock()
	_, there := s.unconfirmed[rel]
	delete(s.unconfirmed, rel)
	s.mu.Unlock()
	if there {
		_ = os.Remove(s.receiptPath(rel)) // the next start tries again
	}
}

func (s *spooldir) unconfirmedReceipt(rel string) *receipt {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unconfirmed[rel]
}

// loadUnconfirmed reads the receipts that earlier runs left.
func (s *spooldir) loadUnconfirmed() error {
	if s.usesMarkers() {
		return nil
	}
	dir := s.receiptPath("")
	return filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || d.IsDir() {
			return err
		}
		r, err := readReceipt(path)
		if r != nil {
			s.unconfirmed[path[len(dir)+1:]] = r
		}
		return err
	})
}

// dropStaleReceipts forgets those of unconfirmed files that somebody has taken away.
func (s *spooldir) dropStaleReceipts() {
	var unseen []string
	s.mu.Lock()
	for rel := range s.unconfirmed {
		if !s.list.receipts[rel] {
			unseen = append(unseen, rel)
		}
	}
	s.mu.Unlock()
	for _, rel := range unseen {
		if _, err := s.root.Lstat(rel); errors.Is(err, fs.ErrNotExist) {
			s.dropReceipt(rel)
		}
	}
}

// delivered says that nothing is left to do with f. Otherwise f gets the receipt of
// what was delivered of it before, if there is one.
func (s *spooldir) delivered(f *spoolFile) bool {
	if s.track {
		if marker, err := os.Lstat(s.trackerPath(f.rel)); err == nil {
			return s.deliveredByMarker(f, marker)
		}
	}
	if f.receipt = s.unconfirmedReceipt(f.rel); f.receipt == nil {
		return false
	}
	s.list.receipts[f.rel] = true
	switch {
	case !f.receipt.covers(f):
		return false
	case s.delete:
		return f.receipt.Unknown && time.Since(f.mtime) < deleteAfter
	}
	return s.isCompleted(f.rel)
}

func (s *spooldir) deliveredByMarker(f *spoolFile, marker fs.FileInfo) bool {
	if s.compat || !s.usesMarkers() {
		return true
	}
	if s.list.markedBefore[f.stream] {
		s.list.marked[f.stream] = true
		return true
	}
	r, err := readReceipt(s.trackerPath(f.rel))
	switch {
	case err != nil:
		s.once("marker "+f.rel, "cannot read completion marker; treating the file as completed", "file", f.rel, "err", err)
		return true
	case r != nil && !r.covers(f):
		f.receipt = r
		return false
	case r == nil && f.mtime.After(marker.ModTime()):
		s.once("late "+f.stream, "file changed after it was marked completed, and its marker has no offset; delete the marker to read it again",
			"file", f.rel, "marker", s.trackerPath(f.rel))
	}
	s.list.marked[f.stream] = true
	return true
}
