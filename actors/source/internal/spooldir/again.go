package spooldir

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/deserializer"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/persistence/record"
)

// A checkpoint outlives the marking of its file: briefly, or until the next start if the source
// is stopping. So a start that finds an unmarked file at its end has to tell a crash before the
// marking from an operator who has undone it.

// completion numbers the files that one run has finished. They are marked in that order.
type completion struct {
	Run int64 `json:"run"` // random
	N   int64 `json:"n"`   // from 1
}

// covers reports whether other is c, or earlier in the same run.
func (c completion) covers(other completion) bool {
	return other.N > 0 && other.Run == c.Run && other.N <= c.N
}

// markLog keeps the completion up to which all files are durably marked.
type markLog struct {
	path string
	last completion // of this run
}

// advance moves past the marked files, but never past one that could not be marked.
func (l *markLog) advance(marked []*spoolFile) {
	before := l.last
	for _, f := range marked {
		if f.completion.N == l.last.N+1 {
			l.last = f.completion
		}
	}
	if l.last != before {
		text, _ := json.Marshal(l.last)       // numbers only
		_ = os.WriteFile(l.path, text, 0o600) // if it is lost, the checkpoints count
	}
}

func (l *markLog) read() (c completion) {
	text, _ := os.ReadFile(l.path)
	_ = json.Unmarshal(text, &c) // the zero value covers nothing
	return c
}

// finish numbers a file whose last checkpoint is about to be emitted.
func (s *spooldir) finish(f *spoolFile) completion {
	s.lastFinished.N++
	f.completion = s.lastFinished
	return f.completion
}

// makeTrackerDir also finds out whether somebody has deleted it.
func (s *spooldir) makeTrackerDir() error {
	_, err := os.Stat(s.trackerDir)
	missing := errors.Is(err, fs.ErrNotExist)
	s.trackerDeleted = missing && s.tracker.Noted()
	if s.trackerDeleted {
		s.log.Warn("trackerDir was deleted; as in Flume, each file without fileSuffix is read from its start", "trackerDir", s.trackerDir)
	}
	if err := os.MkdirAll(s.trackerDir, 0o755); err != nil {
		return err
	}
	err = os.MkdirAll(filepath.Dir(s.marks.path), 0o755)
	if err == nil && missing {
		err = fileio.SyncDir(filepath.Dir(s.trackerDir))
	}
	if err == nil {
		err = s.tracker.Note()
	}
	if err != nil {
		s.log.Warn("a deletion of trackerDir may go unnoticed", "err", err)
	}
	return nil
}

// dropOverridden drops the checkpoints of listed files that the operator wants to be read again.
func (s *spooldir) dropOverridden(ctx context.Context, out api.Out) error {
	marked := s.marks.read()
	for stream, at := range s.stored {
		_, data := furthest(at)
		if !s.list.streams[stream] || !s.trackerDeleted && !marked.covers(data.Completion) {
			continue
		}
		s.log.Info("file was put back, or its marker or trackerDir was deleted; dropping its checkpoint", "stream", stream)
		delete(s.stored, stream)
		if err := s.emit(ctx, out, record.NewSlab(0), api.Checkpoint{Stream: stream, Anew: true}); err != nil {
			return err
		}
	}
	return nil
}

// A stream's name has the file's inode number, which changes when a volume is copied,
// and with each mount of some file systems. A file of the same name, size, time and
// content at both ends goes on in the stream that was stored.

func streamName(rel string, inode uint64, info fs.FileInfo) string {
	return fmt.Sprintf("%s:%d:%d:%d", rel, inode, info.Size(), info.ModTime().UnixNano())
}

// contentSum identifies a file by its first and last bytes. It is never 0.
func contentSum(file io.ReaderAt, size int64) (uint32, error) {
	head, err := fileio.ChecksumOf(file, 0, min(size, fileio.WindowBytes))
	if err != nil {
		return 0, deserializer.ShortRead(err)
	}
	tail, err := fileio.ChecksumOf(file, max(head.Len, size-fileio.WindowBytes), size)
	if err != nil {
		return 0, deserializer.ShortRead(err)
	}
	return crc32.ChecksumIEEE(fmt.Append(nil, head, tail)) | 1, nil
}

// withoutInode is the name of a stream "path:inode:size:mtime" without the inode.
func withoutInode(stream string) string {
	parts := strings.Split(stream, ":")
	if len(parts) < 4 {
		return stream
	}
	parts[len(parts)-3] = ""
	return strings.Join(parts, ":")
}

// renumbered is the stored stream of f under another inode number, or else f's own.
func (s *spooldir) renumbered(f *spoolFile) string {
	if len(s.stored) == 0 || s.stored[f.stream] != nil {
		return f.stream
	}
	old := s.byContent[withoutInode(f.stream)]
	var d spoolData
	if at := s.stored[old]; len(at) == 0 || json.Unmarshal(at[0].Data, &d) != nil || d.Sum == 0 {
		return f.stream
	}
	file, err := s.open(f)
	if err != nil {
		return f.stream
	}
	defer func() { _ = file.Close() }()
	if sum, err := contentSum(file, f.size); err != nil || sum != d.Sum {
		return f.stream
	}
	return old
}
