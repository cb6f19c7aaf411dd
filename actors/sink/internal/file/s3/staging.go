package s3

import (
	"context"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/persistence/encryption"
)

// staging is the local directory of the files that are not in the store yet, each named
// by its ID. A file is created only after its record is committed, so none is orphaned.
type staging struct {
	dir     string
	cipher  *encryption.Cipher // nil: the files are plain
	changed atomic.Bool        // entries, since the last sync

	mu      sync.Mutex // held during sync
	syncErr error      // of a failed fsync, which a retry could not make good
}

func openStaging(dir string, cipher *encryption.Cipher) (*staging, error) {
	if dir == "" {
		return nil, errors.New("writing to S3 needs a staging directory, and the sink was given none")
	}
	s := &staging{dir: dir, cipher: cipher}
	s.changed.Store(true) // an earlier run may have removed files without a sync
	return s, stagingError(durable.MakeDir(dir, 0o700))
}

func (s *staging) path(id string) string { return filepath.Join(s.dir, id) }

func (s *staging) create(path string) (*encryption.File, error) {
	const flags = os.O_CREATE | os.O_EXCL | os.O_RDWR | os.O_APPEND
	f, err := s.cipher.OpenFile(path, flags)
	if errors.Is(err, fs.ErrNotExist) { // somebody has removed the directory
		if err = durable.MakeDir(s.dir, 0o700); err == nil {
			f, err = s.cipher.OpenFile(path, flags)
		}
	}
	s.changed.Store(true)
	return f, err
}

// open returns the content of a file, and what closes it.
func (s *staging) open(id string) (*io.SectionReader, io.Closer, error) {
	f, err := s.cipher.OpenFile(s.path(id), os.O_RDONLY)
	if err != nil {
		return nil, nil, err
	}
	size, err := f.Size()
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return io.NewSectionReader(f, 0, size), f, nil
}

func (s *staging) size(id string) (int64, error) {
	content, f, err := s.open(id)
	if err != nil {
		return 0, err
	}
	return content.Size(), f.Close()
}

// truncate shortens a file durably.
func (s *staging) truncate(id string, length int64) error {
	f, err := s.cipher.OpenFile(s.path(id), os.O_RDWR|os.O_APPEND)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(length), f.Sync(), f.Close())
}

func (s *staging) remove(id string) error {
	err := os.Remove(s.path(id))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	s.changed.Store(true)
	return err
}

// sync makes the creations and removals so far durable.
func (s *staging) sync() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.syncErr != nil || !s.changed.Swap(false) {
		return s.syncErr
	}
	dir, err := os.Open(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the loss of its files is reported for each
	}
	if err != nil { // out of descriptors, say: no fsync has failed
		s.changed.Store(true)
		return unavailable{err}
	}
	s.syncErr = errors.Join(dir.Sync(), dir.Close())
	return s.syncErr
}

var errChecksum = errors.New("the staging file fails its checksum")

// verifySum passes a file that is too short, whose loss the upload reports.
func verifySum(content *io.SectionReader, want file.Head) error {
	sum := crc32.NewIEEE()
	n, err := io.Copy(sum, io.NewSectionReader(content, 0, int64(want.Len)))
	if err == nil && n == int64(want.Len) && sum.Sum32() != want.CRC {
		return errChecksum
	}
	return err
}

// writer appends to a staging file.
type writer struct {
	backend *backend
	path    string
	file    atomic.Pointer[encryption.File] // nil before the first Write
}

func (w *writer) Write(ctx context.Context, p []byte) (n int, err error) {
	if err := w.backend.uploads.awaitRoom(ctx); err != nil {
		return 0, unavailable{err}
	}
	if admit := w.backend.AdmitStaging; admit != nil {
		if err := admit(len(p)); err != nil {
			return 0, stagingError(err)
		}
	}
	f := w.file.Load()
	if f == nil {
		if f, err = w.backend.staging.create(w.path); err != nil {
			return 0, stagingError(err)
		}
		w.file.Store(f)
	}
	n, err = f.Write(p)
	return n, stagingError(err)
}

func (w *writer) Undo(length int64) error {
	return w.ifCreated(func(f *encryption.File) error { return f.Truncate(length) })
}

func (w *writer) Sync(int64) error { return w.ifCreated((*encryption.File).Sync) }
func (w *writer) Close() error     { return w.ifCreated((*encryption.File).Close) }

func (w *writer) Deleted() bool {
	return errors.Is(w.ifCreated(func(*encryption.File) error {
		_, err := os.Stat(w.path)
		return err
	}), fs.ErrNotExist)
}

func (w *writer) ifCreated(do func(*encryption.File) error) error {
	if f := w.file.Load(); f != nil {
		return do(f)
	}
	return nil
}

// Reread implements file.Rereader. A row file never leaves the staging directory.
func (b *backend) Reread(_ context.Context, rec file.Record) (io.ReadCloser, error) {
	content, f, err := b.staging.open(rec.ID)
	if errors.Is(err, fs.ErrNotExist) && !b.Portable {
		b.Lost.Note(rec.ID, rec.Events)
	}
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{content, f}, nil
}

// Remove implements file.Rereader.
func (b *backend) Remove(rec file.Record) error { return b.Discard(rec) }

// Holds implements file.Replacer.
func (b *backend) Holds(rec file.Record) (bool, error) {
	_, err := b.staging.size(rec.ID)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Replace implements file.Replacer. The original stays until its copy is uploaded, since a
// running backup may know only of that one.
func (b *backend) Replace(_, _ file.Record) error { return nil }

// repackedID names the bytes that a copy stands for. After a crash or a restore the sink
// has the original again, and must recognize the copy's object.
func repackedID(original file.Record) string {
	return original.ID + "-" + strconv.FormatInt(original.Length, 10)
}

// originalOf undoes repackedID. For any other file it returns its arguments.
func originalOf(id string, size int64) (string, int64) {
	original, length, _ := strings.Cut(id, "-")
	if n, err := strconv.ParseInt(length, 10, 64); err == nil {
		return original, n
	}
	return id, size
}
