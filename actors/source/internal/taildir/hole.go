package taildir

import (
	"bytes"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/persistence/record"
)

// A writer without O_APPEND keeps its offset when its log is truncated, so the file then
// begins with as many NULs as it had bytes.

// skipHole moves f past those NULs, before its first event since it was attached.
func (r *textReader) skipHole(f *tailFile) error {
	if f.pos != f.holeEnd || f.pos >= f.size {
		return nil
	}
	unit := int64(r.charset.Unit())
	if f.pos > 0 { // a position in a file that begins with text is in no hole
		if end, err := zerosEnd(f.content(), 0, unit); end < unit {
			return err
		}
	}
	end, err := zerosEnd(f.content(), f.pos, f.size)
	end -= end % unit
	if err != nil || end <= f.pos {
		return err
	}
	tail, err := fileio.ChecksumBefore(f.content(), end)
	if err != nil {
		return ignoreEOF(err)
	}
	f.pos, f.scanned, f.holeEnd, f.window = end, end, end, fileio.NewReadWindow(tail)
	return nil
}

// holeGrew reports whether f was truncated again while the batch at from was read. Its
// checksums do not tell, since they cover only NULs.
func (r *textReader) holeGrew(f *tailFile, from int64) bool {
	if from == 0 || from != f.holeEnd || f.gzip != nil {
		return false
	}
	unit := int64(r.charset.Unit())
	head, _ := zerosEnd(f.f, 0, unit)
	end, _ := zerosEnd(f.f, from, from+unit)
	return head == unit && end == from+unit
}

// zerosEnd is the offset of the first byte in [from, to) that is not NUL, or of the end.
func zerosEnd(r io.ReaderAt, from, to int64) (int64, error) {
	buf := record.GetBuffer(64 << 10)
	defer record.PutBuffer(buf)
	for size := int64(4); from < to; size = 64 << 10 {
		part := buf[:min(size, to-from)]
		n, err := r.ReadAt(part, from)
		rest := len(bytes.TrimLeft(part[:n], "\x00"))
		from += int64(n - rest)
		if rest > 0 || err != nil {
			return from, ignoreEOF(err)
		}
		if file, ok := r.(*os.File); ok { // a sparse range need not be read
			if data, err := file.Seek(from, unix.SEEK_DATA); err == nil {
				from = min(max(from, data), to)
			}
		}
	}
	return from, nil
}
