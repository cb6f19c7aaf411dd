package csvtext

import (
	"bytes"

	"github.com/sluicehq/sluice/internal/java/charsets"
)

// A quote that is not closed within these bounds is a stray one.
const (
	recordLinesMax = 10_000
	recordBytesMax = 10 << 20
)

// lines is the encoding of a text.
type lines interface {
	// cut returns the first line in UTF-8, the index of its newline, and where the next line begins.
	// Without a newline the line is all of raw, and end is -1.
	cut(raw []byte) (line []byte, end, next int)
}

type utf8Lines struct{}

func (utf8Lines) cut(raw []byte) (line []byte, end, next int) {
	if end = bytes.IndexByte(raw, '\n'); end < 0 {
		return raw, -1, len(raw)
	}
	return raw[:end], end, end + 1
}

type decodedLines struct {
	charset *charsets.Charset
	line    []byte
}

func linesOf(charset *charsets.Charset) lines {
	if charset.UTF8() {
		return utf8Lines{}
	}
	return &decodedLines{charset: charset}
}

func (d *decodedLines) cut(raw []byte) (line []byte, end, next int) {
	end, next = d.charset.IndexNewline(raw), len(raw)
	if end >= 0 {
		raw, next = raw[:end], end+d.charset.Unit()
	}
	line = d.charset.Decode(d.line[:0], raw)
	if cap(line) <= bufferKept {
		d.line = line
	}
	return line, end, next
}

// indexEnd is the index of the newline that ends the first record of raw, or -1 if raw has none.
// ends says that nothing follows raw. A line with a stray quote is a record of its own, which will
// not match, so that the rows after it are read.
func indexEnd(raw []byte, text lines, delimiter string, ends bool) int {
	line, first, at := text.cut(raw)
	if first < 0 || ScanLine(line, delimiter, false) != Open {
		return first
	}
	for n := 1; n < recordLinesMax && at < recordBytesMax; n++ {
		line, end, next := text.cut(raw[at:])
		if end < 0 && !ends && len(raw) < recordBytesMax {
			return -1
		}
		quoting := ScanLine(line, delimiter, true)
		switch {
		case quoting == Closed && end >= 0:
			return at + end
		case quoting == Closed && ends:
			return -1
		case quoting == Broken, end < 0:
			return first
		}
		at += next
	}
	return first
}
