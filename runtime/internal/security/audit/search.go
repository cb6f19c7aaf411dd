package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"
)

// scanMax bounds the bytes that one Search reads.
const scanMax = 16 << 20

// Damaged is the Type under which Search returns a line that is no event.
const Damaged Type = "damaged"

// ErrCursor is a Query.Cursor that names no place in the log.
var ErrCursor = errors.New("the cursor is not valid, or its file has been rotated out; start again from the newest line")

// Path returns the log's current file; "" if it writes to a stream.
func (l *Log) Path() string {
	if f, ok := l.out.(*files); ok {
		return f.path
	}
	return ""
}

// Line is a line of the log.
type Line struct {
	Seq  uint64    `json:"seq"`
	Time time.Time `json:"time,omitzero"`
	Event
	Count uint64 `json:"count,omitempty"` // of the events that the line stands for
	// Intact says that the line matches its own hash. Only Verify checks the chain.
	Intact bool `json:"intact"`
}

// Query selects lines.
type Query struct {
	Match  func(Line) bool
	Limit  int
	Cursor string // from an earlier Search; "" starts at the newest line
}

// Search returns up to q.Limit matching lines of the log at path, newest first, and the cursor
// from which to go on, which is "" after the oldest line. It returns early, perhaps without
// lines, when it has read scanMax bytes. A cursor stays valid across rotations.
func Search(ctx context.Context, path string, q Query) (lines []Line, next string, err error) {
	opened, err := openAll(path)
	if err != nil {
		return nil, "", err
	}
	defer closeAll(opened)
	first, end, err := seek(opened, q.Cursor)
	if err != nil {
		return nil, "", err
	}
	lines, scanned := []Line{}, 0
	for n, file := range opened[first:] {
		r, err := newReverseReader(file)
		if err != nil {
			return nil, "", err
		}
		if n == 0 && end >= 0 {
			r.start = min(r.start, end)
		}
		for r.offset() > 0 {
			if len(lines) >= q.Limit || scanned >= scanMax {
				return lines, fileID(file) + "-" + strconv.FormatInt(r.offset(), 10), nil
			}
			text, err := r.previous()
			if err := errors.Join(err, ctx.Err()); err != nil {
				return nil, "", fmt.Errorf("read %s: %w", file.Name(), err)
			}
			scanned += len(text)
			text, whole := bytes.CutSuffix(text, []byte("\n"))
			if line := lineOf(text); whole && q.Match(line) { // else it is being written
				lines = append(lines, line)
			}
		}
	}
	return lines, "", nil
}

func lineOf(text []byte) Line {
	e, _, err := parseLine(text)
	if e.Seq == 0 {
		return Line{Event: Event{Type: Damaged, Detail: truncate(string(text), fieldMax)}}
	}
	return Line{Seq: e.Seq, Time: e.Time, Event: e.Event, Count: e.Count, Intact: err == nil}
}

// openAll opens the log's files, newest first and all at once: a rotation meanwhile then
// repeats a file instead of hiding one.
func openAll(path string) (opened []*os.File, err error) {
	var newer fs.FileInfo
	for n := range fileCount {
		file, err := os.Open(rotated(path, n))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			closeAll(opened)
			return nil, err
		}
		info, err := file.Stat()
		if err != nil {
			closeAll(append(opened, file))
			return nil, err
		}
		if newer != nil && os.SameFile(info, newer) {
			_ = file.Close()
			continue
		}
		opened, newer = append(opened, file), info
	}
	if len(opened) == 0 {
		return nil, fmt.Errorf("%s: %w", path, fs.ErrNotExist)
	}
	return opened, nil
}

func closeAll(opened []*os.File) {
	for _, file := range opened {
		_ = file.Close() // only read
	}
}

// fileID names a file by its first seq and time, which a rotation does not change.
func fileID(file *os.File) string {
	start := make([]byte, 64)
	n, _ := file.ReadAt(start, 0) // an error shows when the file is read
	return hashOf(start[:n])[:16]
}

// seek returns the file and the offset that a cursor names; -1 is the file's end.
func seek(opened []*os.File, cursor string) (index int, offset int64, err error) {
	if cursor == "" {
		return 0, -1, nil
	}
	id, number, _ := strings.Cut(cursor, "-")
	if offset, err = strconv.ParseInt(number, 10, 64); err == nil && offset >= 0 {
		for i, file := range opened {
			if fileID(file) == id {
				return i, offset, nil
			}
		}
	}
	return 0, 0, ErrCursor
}

// reverseReader reads a file's lines from its end.
type reverseReader struct {
	file  *os.File
	start int64  // the offset of buf
	buf   []byte // read, and not returned yet
}

func newReverseReader(file *os.File) (*reverseReader, error) {
	size, err := file.Seek(0, io.SeekEnd)
	return &reverseReader{file: file, start: size}, err
}

// offset is the end of what has not been returned.
func (r *reverseReader) offset() int64 { return r.start + int64(len(r.buf)) }

// previous returns the line before offset, with its newline. One above lineMax comes in pieces.
func (r *reverseReader) previous() ([]byte, error) {
	const chunk = 64 << 10
	for {
		at := bytes.LastIndexByte(r.buf[:max(len(r.buf)-1, 0)], '\n') + 1
		if at > 0 || r.start == 0 || len(r.buf) > lineMax {
			line := r.buf[at:]
			r.buf = r.buf[:at]
			return line, nil
		}
		n := min(r.start, chunk)
		more := make([]byte, n, int(n)+len(r.buf))
		if _, err := r.file.ReadAt(more, r.start-n); err != nil {
			return nil, err
		}
		r.start, r.buf = r.start-n, append(more, r.buf...)
	}
}
