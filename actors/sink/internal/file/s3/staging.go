package s3

import (
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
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
