package spooldir

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/backoff"
)

// backlogInterval is the least time between two counts.
const backlogInterval = time.Second

// backlog is the files that wait in the directory. A goroutine of its own counts them,
// because the reader lists nothing while the channel is full or the source is paused.
type backlog struct {
	// empty is set while the reader has found nothing to do, which saves the count.
	empty atomic.Bool
	last  atomic.Pointer[api.FileList] // never changed once stored
}

// Files implements api.FileLister.
func (s *spooldir) Files(limit int) api.FileList {
	last := s.backlog.last.Load()
	if last == nil || s.backlog.empty.Load() {
		return api.FileList{}
	}
	list := *last
	list.Files = append([]api.FileProgress(nil), list.Files[:min(len(list.Files), max(limit, 0))]...)
	return list
}

// watchBacklog counts the waiting files until ctx ends.
func (s *spooldir) watchBacklog(ctx context.Context) {
	for rest := time.Duration(0); backoff.Sleep(ctx, rest); {
		begun := time.Now()
		tally := fileio.Tally{Limit: api.MaxFiles}
		if !s.backlog.empty.Load() {
			s.countDir(ctx, ".", &tally)
		}
		s.backlog.last.Store(new(tally.List()))
		rest = max(backlogInterval, fileio.RestAfter(time.Since(begun)))
	}
}

// countDir selects the same files as listDir, which reports the errors.
func (s *spooldir) countDir(ctx context.Context, dir string, tally *fileio.Tally) {
	entries, _ := fs.ReadDir(s.root.FS(), dir)
	for _, e := range entries {
		name := e.Name()
		rel := filepath.Join(dir, name)
		switch {
		case ctx.Err() != nil:
			return
		case e.IsDir():
			if s.recursive && !strings.HasPrefix(name, ".") && !s.full(s.ignore, name) {
				s.countDir(ctx, rel, tally)
			}
		case s.wanted(name):
			if f, waits := s.waitingFile(rel); waits {
				tally.Add(f)
			}
		}
	}
}

// waitingFile is false for a file that is done with, or that the source would skip.
func (s *spooldir) waitingFile(rel string) (f api.FileProgress, waits bool) {
	read, held := s.readOf(rel) // first: the keeper marks a file before it lets go of it
	info, _, err := s.links.stat(s.root, rel)
	if err != nil || !info.Mode().IsRegular() {
		return f, false
	}
	if !held {
		var done bool
		if read, done = s.deliveredOf(rel, info); done {
			return f, false
		}
	}
	return api.FileProgress{
		Path:        filepath.Join(s.dir, rel),
		SizeBytes:   info.Size(),
		UnreadBytes: max(info.Size()-read, 0),
		Modified:    info.ModTime(),
	}, true
}

// deliveredOf says how many bytes of a file have a receipt, and whether those are all.
func (s *spooldir) deliveredOf(rel string, info fs.FileInfo) (bytes int64, done bool) {
	r := s.unconfirmedReceipt(rel)
	if s.track {
		if _, err := os.Lstat(s.trackerPath(rel)); err == nil {
			r, _ = readReceipt(s.trackerPath(rel))
			if r == nil || s.compat || !s.usesMarkers() {
				return 0, true
			}
		}
	}
	if r == nil || r.Size > info.Size() {
		return 0, false
	}
	return r.Size, r.Size == info.Size()
}

// readOf says how many bytes Emit has taken of a file that is being read or settled.
func (s *spooldir) readOf(rel string) (bytes int64, held bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	files := s.named[rel]
	if len(files) == 0 {
		return 0, false
	}
	return files[len(files)-1].readBytes, true
}

func (s *spooldir) noteRead(f *spoolFile, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.readBytes = bytes
}
