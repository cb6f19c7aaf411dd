package restore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sort"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/segment"
)

// movesFolder has a table for each re-encrypted segment until the index is updated. All of them
// would not fit into memory.
const movesFolder = "restore-moves"

const (
	// A table has, for each frame, its offset and checksum before and after.
	moveBytes = 24
	// The cache takes at most 24 MiB.
	movesPerPage    = 256
	movePagesCached = 4096
)

func appendMove(table []byte, was, now segment.Place) []byte {
	for _, p := range []segment.Place{was, now} {
		table = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(table, uint64(p.Offset)), p.CRC)
	}
	return table
}

func movesFile(dd *datadir.Dir, gid, id uint32) string {
	return filepath.Join(dd.Path, movesFolder, fmt.Sprintf("%08x-%08x", gid, id))
}

// moveTables looks places up in the tables.
type moveTables struct {
	dir   *datadir.Dir
	pages map[movePage][]byte
	err   error // of reading a table
}

type movePage struct{ gid, segment, number uint32 }

// move changes a place of log gid, and reports whether its frame was restored.
func (m *moveTables) move(gid uint32, p *segment.Place) bool {
	if logindex.Shared(p.Segment) {
		gid = sharedlog.GID
	}
	offset := func(b []byte) int64 { return int64(binary.BigEndian.Uint64(b)) }
	reaches := func(number int) bool {
		page := m.page(movePage{gid, p.Segment, uint32(number)})
		return len(page) < movesPerPage*moveBytes || offset(page[len(page)-moveBytes:]) >= p.Offset
	}
	bound := 0
	for !reaches(bound) {
		bound = 2*bound + 1
	}
	page := m.page(movePage{gid, p.Segment, uint32(sort.Search(bound, reaches))})
	row := page[moveBytes*sort.Search(len(page)/moveBytes, func(i int) bool { return offset(page[i*moveBytes:]) >= p.Offset }):]
	if len(row) < moveBytes || offset(row) != p.Offset || binary.BigEndian.Uint32(row[8:]) != p.CRC {
		return false
	}
	p.Offset, p.CRC = offset(row[12:]), binary.BigEndian.Uint32(row[20:])
	return true
}

// page is short at the end of a table, and empty beyond it.
func (m *moveTables) page(key movePage) []byte {
	page, cached := m.pages[key]
	if cached {
		return page
	}
	f, err := os.Open(movesFile(m.dir, key.gid, key.segment))
	if err == nil {
		var n int
		page = make([]byte, movesPerPage*moveBytes)
		n, err = f.ReadAt(page, int64(key.number)*int64(len(page)))
		page, _ = page[:n], f.Close() // read only
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, io.EOF) {
		m.err = err
	}
	if len(m.pages) == movePagesCached {
		clear(m.pages)
	}
	m.pages[key] = page
	return page
}
