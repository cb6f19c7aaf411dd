package badgerdb

import (
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Badger cuts its MANIFEST at the first damage, deletes the tables that it
// then does not know, and opens without a word. So the witness says how far
// the file went and with which checksum: it only ever grows, but for a rare
// rewrite, which is another file.
type Manifest struct {
	Size  uint32
	CRC   uint32
	Inode uint64
}

func inodeOf(st os.FileInfo) uint64 {
	if sys, ok := st.Sys().(*syscall.Stat_t); ok {
		return sys.Ino
	}
	return 0
}

// Follow brings m up to date with the file in dir, reading what is new.
func (m Manifest) Follow(dir string) (Manifest, error) {
	path := filepath.Join(dir, "MANIFEST")
	st, err := os.Stat(path)
	if os.IsNotExist(err) {
		return Manifest{}, nil
	}
	if err != nil {
		return m, err
	}
	if inodeOf(st) == m.Inode && st.Size() == int64(m.Size) {
		return m, nil
	}
	if inodeOf(st) != m.Inode || st.Size() < int64(m.Size) {
		m = Manifest{Inode: inodeOf(st)}
	}
	f, err := os.Open(path)
	if err != nil {
		return m, err
	}
	defer f.Close()
	added, err := io.ReadAll(io.NewSectionReader(f, int64(m.Size), st.Size()-int64(m.Size)))
	if err != nil {
		return m, err
	}
	// Whoever says how far the file went is on disk behind it.
	if err := segment.Fdatasync(f); err != nil {
		return m, err
	}
	m.CRC = checksum.Update(m.CRC, added)
	m.Size += uint32(len(added))
	return m, nil
}

// Check says what is wrong with the file in dir, which m has seen earlier.
func (m Manifest) Check(dir string) error {
	path := filepath.Join(dir, "MANIFEST")
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("its MANIFEST is missing")
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return err
	}
	if st.Size() >= int64(m.Size) {
		sum := crc32.New(checksum.Table)
		if _, err := io.CopyN(sum, f, int64(m.Size)); err != nil {
			return err
		}
		if sum.Sum32() == m.CRC {
			return nil
		}
	}
	if inodeOf(st) != m.Inode && st.Size() > 0 {
		// Rewritten just before the stop: then it is whole.
		if _, err := f.Seek(0, io.SeekStart); err != nil {
			return err
		}
		if _, end, err := badger.ReplayManifestFile(f, 0, badger.DefaultOptions(dir).WithLogger(nil)); err == nil && end == st.Size() {
			return nil
		}
	}
	return fmt.Errorf("its MANIFEST is truncated or corrupt")
}

func HasManifest(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "MANIFEST"))
	return err == nil
}
