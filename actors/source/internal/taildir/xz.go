package taildir

import (
	"bytes"
	"encoding/binary"
	"io"
	"math"
	"path/filepath"
	"strings"
	"time"
)

const (
	xzFooterBytes   = 12
	xzIndexBytesMax = 1 << 20
)

// sizeInXZ is the size that the log of s had when it was rotated to an xz file, or 0. That is
// taken to be the first rotated file that was changed after the log was last read.
func (t *taildir) sizeInXZ(s *storedStream) int64 {
	all := t.inodes.siblings(filepath.Dir(s.path)).byOriginal[originalName(s.path)]
	files := changedSince(all, time.Unix(0, s.mtime))
	if len(files) == 0 || !strings.HasSuffix(files[0].path, ".xz") {
		return 0
	}
	if down := t.rotations.downSince; s.left.IsZero() && (down.IsZero() || files[0].mtime.Before(down)) {
		return 0 // it may be a later log, which an earlier run has read
	}
	return files[0].sizeInXZ()
}

// sizeInXZ is the size of the content if m is an xz file, or else 0.
func (m found) sizeInXZ() (size int64) {
	f := &tailFile{id: m.id, path: m.path, opened: new(int)}
	f.peek(func() { size = xzContentSize(f.f, m.size) })
	return size
}

// xzContentSize adds up the blocks in the index at the end of an xz file. It is 0 if there is no valid one.
func xzContentSize(file io.ReaderAt, size int64) int64 {
	var footer [xzFooterBytes]byte
	if _, err := file.ReadAt(footer[:], size-xzFooterBytes); err != nil || string(footer[10:]) != "YZ" {
		return 0
	}
	length := (int64(binary.LittleEndian.Uint32(footer[4:])) + 1) * 4
	if length > xzIndexBytesMax {
		return 0
	}
	index := make([]byte, length)
	if _, err := file.ReadAt(index, size-xzFooterBytes-length); err != nil || index[0] != 0 {
		return 0
	}
	r := bytes.NewReader(index[1:])
	blocks, _ := binary.ReadUvarint(r)
	var total uint64
	for range blocks {
		_, _ = binary.ReadUvarint(r) // the compressed size
		plain, err := binary.ReadUvarint(r)
		if err != nil || plain > math.MaxInt64/2-total {
			return 0
		}
		total += plain
	}
	return int64(total)
}
