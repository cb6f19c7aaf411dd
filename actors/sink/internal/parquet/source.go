package parquet

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go/format"
)

// Sizes of reads. On an object store each is a request, so they are few and large.
const (
	tailBytes      = 512 << 10 // the first read: most footers, and the whole of a small file
	maxFooterBytes = 32 << 20
	readBytes      = 24 << 20  // for all columns of a row group
	minWindowBytes = 256 << 10 // for one column of a row group above readBytes
	maxGapBytes    = 256 << 10 // of unwanted columns, which are read to save a request
)

// source reads the bytes of a file.
type source struct {
	file io.ReaderAt
	size int64
	tail []byte
	held []byte // the chunks of the open row group
}

func readAt(file io.ReaderAt, p []byte, offset int64) error {
	if n, err := file.ReadAt(p, offset); n < len(p) {
		return fmt.Errorf("read %d bytes at %d: %w", len(p), offset, cmp.Or(err, io.ErrUnexpectedEOF))
	}
	return nil
}

func (s *source) ReadAt(p []byte, offset int64) (int, error) {
	if tailStart := s.size - int64(len(s.tail)); offset >= tailStart {
		return copy(p, s.tail[offset-tailStart:]), nil
	}
	return s.file.ReadAt(p, offset)
}

func (s *source) readFooter() (_ *format.FileMetaData, err error) {
	const trailerBytes = 4 + len(magic)
	if s.size < int64(len(magic)+trailerBytes) {
		return nil, unsupported("a file that is not Parquet")
	}
	s.tail = make([]byte, min(s.size, tailBytes))
	if err := readAt(s.file, s.tail, s.size-int64(len(s.tail))); err != nil {
		return nil, err
	}
	trailer := s.tail[len(s.tail)-trailerBytes:]
	length := int64(binary.LittleEndian.Uint32(trailer))
	start := s.size - int64(trailerBytes) - length
	switch {
	case string(trailer[4:]) != magic:
		return nil, unsupported("a file that is encrypted, cut short or not Parquet")
	case start < 0:
		return nil, damaged("its footer is longer than the file")
	case length > maxFooterBytes:
		return nil, unsupported("a footer above %d MiB", maxFooterBytes>>20)
	}
	encoded := make([]byte, length)
	if err := readAt(s, encoded, start); err != nil {
		return nil, err
	}
	defer recoverDamage(&err)
	footer, _, err := new(format.FooterDecoder).Decode(encoded)
	if err != nil {
		return nil, damaged("%v", err)
	}
	return footer, nil
}

// recoverDamage is deferred around parquet-go's decoders, which see a stranger's bytes.
func recoverDamage(err *error) {
	if cause := recover(); cause != nil {
		*err = damaged("%v", cause)
	}
}

// locate returns where the pages of a column's chunk are.
func (s *source) locate(chunk *format.ColumnChunk, column string) (start, size int64, _ error) {
	start, size = chunk.MetaData.DataPageOffset, chunk.MetaData.TotalCompressedSize
	if dictionary := chunk.MetaData.DictionaryPageOffset; dictionary > 0 && dictionary < start {
		start = dictionary
	}
	switch {
	case chunk.FilePath != "" || len(chunk.EncryptedColumnMetadata) > 0:
		return 0, 0, unsupported("an encrypted or external column")
	case start < 0 || size < 0 || size > s.size-start:
		return 0, 0, damaged("column %s lies outside the file", column)
	}
	return start, size, nil
}

// open puts the cursors at the start of a row group.
func (s *source) open(group *format.RowGroup, cursors []*cursor) error {
	var windows []*window
	var total int64
	for _, c := range cursors {
		chunk := &group.Columns[c.stored.column]
		start, size, err := s.locate(chunk, c.stored.Name)
		if err != nil {
			return err
		}
		c.open(&chunk.MetaData)
		c.window = window{file: s, next: start, end: start + size, store: c.window.store}
		windows = append(windows, &c.window)
		total += size
	}
	if total <= readBytes {
		return s.hold(windows, readBytes-total)
	}
	for _, w := range windows {
		w.size = max(minWindowBytes, int(float64(w.end-w.next)/float64(total)*readBytes))
	}
	return nil
}

// hold reads whole chunks, and those that lie close together at once. The gaps take at most spare bytes.
func (s *source) hold(windows []*window, spare int64) error {
	slices.SortFunc(windows, func(a, b *window) int { return cmp.Compare(a.next, b.next) })
	s.held = s.held[:0]
	for len(windows) > 0 {
		start, end, n := windows[0].next, windows[0].end, 1
		for ; n < len(windows); n++ {
			gap := windows[n].next - end
			if gap < 0 || gap > min(maxGapBytes, spare) {
				break
			}
			spare -= gap
			end = windows[n].end
		}
		at := len(s.held)
		s.held = slices.Grow(s.held, int(end-start))[:at+int(end-start)]
		if err := readAt(s, s.held[at:], start); err != nil {
			return err
		}
		for _, w := range windows[:n] {
			w.unread = s.held[at:][w.next-start : w.end-start]
			w.next = w.end
		}
		windows = windows[n:]
	}
	return nil
}

// window moves over a column chunk, which consists of unread and then the file from next to end.
type window struct {
	file      io.ReaderAt
	unread    []byte
	next, end int64
	size      int // of a read
	store     []byte
}

// peek returns n bytes, or fewer at the end of the chunk. They are valid until the next call.
func (w *window) peek(n int) ([]byte, error) {
	if kept := len(w.unread); kept < n && w.next < w.end {
		more := int(min(int64(max(n, w.size)-kept), w.end-w.next))
		w.store = slices.Grow(append(w.store[:0], w.unread...), more)[:kept+more]
		if err := readAt(w.file, w.store[kept:], w.next); err != nil {
			return nil, err
		}
		w.unread = w.store
		w.next += int64(more)
	}
	return w.unread[:min(n, len(w.unread))], nil
}

// take is peek for exactly n bytes, and consumes them.
func (w *window) take(n int) ([]byte, error) {
	p, err := w.peek(n)
	if err == nil && len(p) < n {
		err = damaged("a page ends after its column chunk")
	}
	w.unread = w.unread[len(p):]
	return p, err
}
