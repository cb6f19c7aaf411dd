package deserializer

import (
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/csvtext"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/persistence/record"
)

// lines makes a record of each line. Carriage returns stay, a line longer than
// the limit becomes several records.
type lines struct {
	SpooledFile
	*Deserializing
	charset *charsets.Charset // with its byte order known
	begin   int64             // behind the byte order mark
	pos     int64
	average int // bytes a line
	text    []byte
	encoded []byte
	table   *csvtext.File // nil unless the lines are CSV
}

// MalformedError says where input is not of its character set.
type MalformedError struct {
	charset string
	pos     int64
}

func (e *MalformedError) Error() string {
	return fmt.Sprintf("the line at byte %d is not valid %s; check inputCharset and decodeErrorPolicy", e.pos, e.charset)
}

func newLineDeserializer(d *Deserializing, f SpooledFile) (Deserializer, error) {
	head := make([]byte, 4)
	if _, err := f.R.ReadAt(head, 0); err != nil && err != io.EOF {
		return nil, err
	}
	charset := d.charset
	if d.marked {
		charset = fileio.MarkedCharset(head, charset)
	}
	charset, mark := charset.Sniff(head)
	if d.dropBOM && mark == 0 {
		mark = charset.BOM(head)
	}
	l := &lines{SpooledFile: f, Deserializing: d, charset: charset, begin: int64(mark), pos: int64(mark), average: 200}
	if d.csv != nil {
		l.table = d.csv.NewFile(f.Log.With("file", f.name), nil)
	}
	return l, nil
}

func (l *lines) Seek(pos uint64) error {
	l.pos = min(max(int64(pos), l.begin), l.Size)
	return nil
}

func (l *lines) SeekFlume(offset int64) error { return l.Seek(uint64(max(offset, 0))) }
func (l *lines) Place() (uint64, int64)       { return uint64(l.pos), l.pos }
func (l *lines) AtEnd() bool                  { return l.pos >= l.Size }

func (l *lines) Next(batchSize int, limit uint64) (*record.Slab, error) {
	end := min(l.Size, int64(min(limit, uint64(l.Size))))
	want := min(batching.BlockMax, int64(l.average)*int64(batchSize)+4096)
	if l.table != nil && l.pos < end {
		text := csvtext.Text{ReaderAt: l.R, Charset: l.charset, Begin: l.begin, Size: l.Size, Ends: true}
		if _, err := l.table.Seek(l.ctx, text, l.pos); err != nil {
			return nil, fmt.Errorf("find the CSV header line: %w", ShortRead(err))
		}
	}
	for l.pos < end {
		batch, more, err := l.read(batchSize, min(want, end-l.pos), end)
		if !more {
			return batch, err
		}
		want *= 2 // not even one line fits
	}
	return nil, nil
}

// read reads a block of want bytes and cuts it. more says that the block is too
// short for a single record.
func (l *lines) read(batchSize int, want, end int64) (_ *record.Slab, more bool, err error) {
	batch := record.NewSlab(int(want) + batching.Headroom)
	n, err := l.R.ReadAt(batch.Tail(int(want))[:want], l.pos)
	if int64(n) < want {
		batch.Release()
		return nil, false, fmt.Errorf("read %d bytes at %d: %w", want, l.pos, ShortRead(err))
	}
	batch.Advance(n)
	cut := l.cut
	if l.joiner != nil {
		cut = l.cutJoined
	}
	used, err := cut(batch, n, batchSize, l.pos+int64(n) == end)
	if batch.Len() == 0 {
		batch.Release()
		return nil, err == nil, err
	}
	if len(batch.Buffer()) == n { // nothing was converted
		batch.Advance(used - n)
	}
	l.pos += int64(used)
	if l.table != nil {
		l.table.Mark(batch, l.pos)
	}
	l.average = (l.average + used/batch.Len()) / 2
	return batch, false, nil
}

// cut makes records of the first n bytes of the slab's buffer. Lines that need
// no conversion stay where they are.
func (l *lines) cut(batch *record.Slab, n, batchSize int, last bool) (used int, err error) {
	for batch.Len() < batchSize && used < n {
		raw := batch.Buffer()[used:n]
		length, next, ok := l.line(raw, l.pos+int64(used), last)
		if !ok {
			return used, nil
		}
		line := raw[:length]
		if l.charset.UTF8() && l.output.UTF8() && utf8.Valid(line) {
			batch.Mark(used, used+length)
		} else {
			text, err := l.decode(line, l.pos+int64(used))
			if err != nil {
				return used, err
			}
			batch.Append(l.encode(text))
		}
		used += next
	}
	return used, nil
}

// line finds the line at offset, with which raw begins: its length, and where the next begins. ok
// is false when raw ends before the line does.
func (l *lines) line(raw []byte, offset int64, last bool) (length, next int, ok bool) {
	unit := l.charset.Unit()
	end := l.indexEnd(raw, offset, last)
	whole := end >= 0
	if !whole {
		end = len(raw)
	}
	// Short lines need no counting: a byte, or two of a wider set, count at
	// most as one character.
	if end > l.lineMax*min(unit, 2) {
		if cut, over := l.first(raw[:end]); over {
			l.Truncated(l.pos)
			return cut, cut, true
		}
	}
	if l.Compat && whole && l.characters(raw[:end]) == l.lineMax {
		return end, end, true // Flume makes its newline a line of its own
	}
	switch {
	case whole:
		return end, end + unit, true
	case last:
		return end, end, true
	}
	return 0, 0, false
}

// indexEnd finds the newline that ends that line. In CSV, a quoted one ends none.
func (l *lines) indexEnd(raw []byte, offset int64, last bool) int {
	if l.table == nil {
		return l.charset.IndexNewline(raw)
	}
	return l.table.IndexEnd(raw, offset, last)
}

// first is the length of the first lineMax characters of raw, as Java counts
// them: a character beyond U+FFFF is two, and is not torn. over says that there
// are more.
func (l *lines) first(raw []byte) (length int, over bool) {
	count := 0
	for length < len(raw) {
		n, size := l.charset.Character(raw[length:])
		if count+n > l.lineMax {
			if length == 0 {
				length = size // a pair where one character is allowed
			}
			return length, length < len(raw)
		}
		count += n
		length += size
	}
	return length, false
}

// characters counts raw as Java does.
func (l *lines) characters(raw []byte) (count int) {
	for len(raw) > 0 {
		n, size := l.charset.Character(raw)
		count += n
		raw = raw[size:]
	}
	return count
}

// decode returns a line in UTF-8.
func (l *lines) decode(raw []byte, pos int64) ([]byte, error) {
	replacement, valid := "\uFFFD", false
	if l.policy == "IGNORE" {
		replacement = ""
	}
	if l.text, valid = l.charset.DecodeWith(l.text[:0], raw, replacement); !valid && l.policy == "FAIL" {
		return nil, &MalformedError{l.charset.Name(), pos}
	}
	return l.text, nil
}

func (l *lines) encode(text []byte) []byte {
	if l.output.UTF8() {
		return text
	}
	l.encoded = l.output.Encode(l.encoded[:0], text)
	return l.encoded
}
