package persistence

import (
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Figures are the sizes of a store at one moment, in bytes of its volume.
type Figures struct {
	Free    int64 // what the volume has left
	Badger  BadgerFigures
	Total   int64 // the size of the volume
	Packing PackingFigures
}

// PackingFigures describe the background work that packs small batches into runs.
type PackingFigures struct {
	SharedBytes int64 // in segments that partitions share, all of which waits for it
	WaitingLogs int
	Batches     int64 // written into runs since the store was opened
	// PacedSeconds is for how long, since then, some write was delayed because packing was behind.
	PacedSeconds float64
}

// BadgerFigures are the files of Badger. Those of memtables and value logs are
// sparse: what counts is what they take.
type BadgerFigures struct {
	Tables, Memtables                        int
	TableBytes, MemtableBytes, ValueLogBytes int64
}

// Figures implements Store.Figures.
func (dd *dataDir) Figures() (Figures, error) {
	total, free, err := statfs(dd.path)
	if err != nil {
		return Figures{}, err
	}
	f := Figures{Free: free, Total: total}
	files, err := os.ReadDir(dd.badgerDir())
	if err != nil {
		return f, err
	}
	for _, file := range files {
		f.Badger.add(dd.badgerDir(), file.Name())
	}
	return f, nil
}

func (b *BadgerFigures) add(dir, name string) {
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
