package badgerdb

import (
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Figures are the files of Badger. Those of memtables and value logs are
// sparse: what counts is what they take.
type Figures struct {
	Tables, Memtables                        int
	TableBytes, MemtableBytes, ValueLogBytes int64
}

// Figures measures Badger's files.
func (s *DB) Figures() (f Figures, err error) {
	files, err := os.ReadDir(s.dir.BadgerDir())
	for _, file := range files {
		f.add(s.dir.BadgerDir(), file.Name())
	}
	return f, err
}

func (b *Figures) add(dir, name string) {
	var st unix.Stat_t
	if unix.Stat(filepath.Join(dir, name), &st) != nil {
		return
	}
	const block = 512 // bytes, whatever the file system's own are
	size := st.Blocks * block
	switch {
	case strings.HasSuffix(name, ".sst"):
		b.Tables++
		b.TableBytes += size
	case strings.HasSuffix(name, ".mem"):
		b.Memtables++
		b.MemtableBytes += size
	case strings.HasSuffix(name, ".vlog"):
		b.ValueLogBytes += size
	}
}
