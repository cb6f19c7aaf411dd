package restore

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/segment"
)

// indexMover points index values at the new places of their frames. A value whose frames are gone is
// left alone: it is dead, or Finish reports it.
type indexMover struct {
	moveTables
	placer *placer
	folder *segment.Log // gets new directories
	writer logindex.Writer
}

// moveIndex updates every index value, once all segments are re-encrypted.
func (r *Restore) moveIndex() error {
	if !r.reencrypts() {
		return nil
	}
	defer r.dir.Files.Close()
	m := indexMover{placer: r.placer, moveTables: moveTables{dir: r.dir, pages: map[movePage][]byte{}}}
	err := r.db.Update([]byte{keys.SpaceLog}, func(k, v []byte) ([]byte, error) {
		if !keys.IsIndex(k) {
			return nil, nil
		}
		moved, err := m.value(k, v)
		return moved, errors.Join(err, m.err)
	})
	return errors.Join(err, m.closeFolder(), os.RemoveAll(filepath.Join(r.dir.Path, movesFolder)))
}

// value returns the new value of k, or nil.
func (m *indexMover) value(k, v []byte) ([]byte, error) {
	gid := binary.BigEndian.Uint32(k[1:])
	if !logindex.IsRun(v) {
		if e, inline, err := layout.DecodeEntry(k, v); err == nil && inline == nil && m.move(gid, &e.At) {
			return layout.AppendEntry(e, nil, nil), nil
		}
		return nil, nil
	}
	r, err := logindex.Decode(v, keys.OffsetOf(k))
	if err != nil || r.Packed() && !m.move(gid, &r.Directory) {
		return nil, nil
	}
	if r.Packed() {
		if err := m.openFolder(gid, k); err != nil {
			return nil, err
		}
		if r.Rows, err = m.folder.Read(r.Directory, nil); err != nil {
			return nil, err
		}
	}
	var rows []logindex.Row
	err = r.Each(r.Rows, 0, func(row logindex.Row) error {
		if m.move(gid, &row.At) {
			rows = append(rows, row)
		} else {
			rows = rows[:0] // trimmed, and so are those before it
		}
		return nil
	})
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	if r.Packed() {
		for _, row := range rows {
			m.writer.Refer(row)
		}
		r, err = m.writer.Finish()
	} else {
		r = logindex.Unpacked(rows)
	}
	return r.Encode(), err
}

// openFolder opens the folder with the directory of the run under k.
func (m *indexMover) openFolder(gid uint32, k []byte) (err error) {
	dir := datadir.PackFolder(segment.Dir(m.dir.SegmentDir(), gid))
	if keys.IsCompacted(k) {
		dir = datadir.GenerationFolder(filepath.Dir(dir), binary.BigEndian.Uint32(k[6:]))
	}
	if m.folder != nil && m.folder.Folder() == dir {
		return nil
	}
	if err := m.closeFolder(); err != nil {
		return err
	}
	m.folder, err = segment.OpenFolder(m.dir.Files, dir, gid, segment.Options{
		Bytes: m.dir.SegmentBytes, Cipher: m.dir.Cipher, Placement: m.placer.logs[gid], State: func() ([]byte, uint64) { return nil, 0 },
	})
	m.writer.Reset(m.folder)
	return err
}

func (m *indexMover) closeFolder() error {
	if m.folder == nil {
		return nil
	}
	return errors.Join(m.folder.Seal(), m.folder.Sync())
}
