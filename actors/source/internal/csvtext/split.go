// Package csvtext finds the records of CSV text, and the header line that names their values.
//
// The work is shared by a source and its parse interceptor. Only the source knows a record's file,
// so its File sets event headers that say how to read the record. Those stay with a dead letter,
// which can therefore be redriven long after its file is gone.
//
// encoding/csv is not used: it allocates for each record, and either refuses the quote in 5" disk
// or lets an unclosed one take the rest of the file.
package csvtext

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unsafe"

	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

// delimiters are those that are recognized without a setting.
var delimiters = []string{",", ";", "\t", "|"}

var (
	errSeveralRecords = errors.New("the body has more than one record")
	errCarriageReturn = errors.New("lines end with a carriage return alone; convert the file to line feeds")
)

func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// trim removes a byte order mark and the line end.
func trim(record []byte) []byte {
	return bytes.TrimRight(textfile.TrimBOM(record), "\r\n")
}

// Quoting is the state at the end of a line.
type Quoting int

// The states.
const (
	Closed Quoting = iota // the record ends with the line
	Open                  // a quoted value goes on in the next line
	Broken                // text follows a closing quote
)

// ScanLine follows the quotes of a line without its newline. open says that it continues a quoted value.
// A quote opens a value only at its start.
func ScanLine(line []byte, delimiter string, open bool) Quoting {
	if !open && bytes.IndexByte(line, '"') < 0 {
		return Closed
	}
	rest := trim(line)
	for more := true; more; open = false {
		if !open {
			rest, open = cutOpeningQuote(rest, delimiter)
		}
		if !open {
			_, rest, more = bytes.Cut(rest, []byte(delimiter))
			continue
		}
		end, _ := closingQuote(rest)
		if end < 0 {
			return Open
		}
		rest, more = bytes.CutPrefix(skipBlanks(rest[end+1:], delimiter), []byte(delimiter))
		if !more && len(rest) > 0 {
			return Broken
		}
	}
	return Closed
}

// skipBlanks passes over the spaces around a quoted value, unless they separate values.
func skipBlanks(text []byte, delimiter string) []byte {
	for len(text) > 0 && text[0] == ' ' && delimiter != " " {
		text = text[1:]
	}
	return text
}

// cutOpeningQuote returns text unchanged unless it begins with a quoted value.
func cutOpeningQuote(text []byte, delimiter string) (rest []byte, quoted bool) {
	if rest = skipBlanks(text, delimiter); len(rest) > 0 && rest[0] == '"' {
		return rest[1:], true
	}
	return text, false
}

// closingQuote finds the first quote that is not doubled, or else -1.
func closingQuote(text []byte) (end int, doubled bool) {
	for {
		i := bytes.IndexByte(text[end:], '"')
		if i < 0 {
			return -1, doubled
		}
		end += i
		if end+1 == len(text) || text[end+1] != '"' {
			return end, doubled
		}
		end += 2
		doubled = true
	}
}

// Splitter splits records into values. It belongs to one goroutine.
type Splitter struct {
	values   [][]byte
	unquoted []byte
}

const (
	// valuesMax bounds the values of a record: Excel has no more columns.
	valuesMax = 16384
	// bufferKept is the largest buffer that outlives its record.
	bufferKept = 1 << 20
)

// Split returns at least one value. They are valid until the next call, and as long as record.
func (s *Splitter) Split(record []byte, delimiter string) ([][]byte, error) {
	s.values = s.values[:0]
	s.unquoted = s.unquoted[:0]
	if cap(s.unquoted) > bufferKept {
		s.unquoted = nil
	}
	rest := trim(record)
	hasBreak := bytes.IndexByte(rest, '\n') >= 0 || bytes.IndexByte(rest, '\r') >= 0
	for more := true; more; {
		if len(s.values) == valuesMax {
			return nil, fmt.Errorf("the record has more than %d values", valuesMax)
		}
		var value []byte
		var quoted bool
		var err error
		if rest, quoted = cutOpeningQuote(rest, delimiter); quoted {
			value, rest, more, err = s.cutQuoted(rest, delimiter)
		} else {
			value, rest, more = bytes.Cut(rest, []byte(delimiter))
			if hasBreak {
				err = checkBreak(value)
			}
		}
		if err != nil {
			return nil, err
		}
		s.values = append(s.values, value)
	}
	return s.values, nil
}

// cutQuoted is bytes.Cut for the text after an opening quote.
func (s *Splitter) cutQuoted(text []byte, delimiter string) (value, rest []byte, more bool, _ error) {
	end, doubled := closingQuote(text)
	if end < 0 {
		return nil, nil, false, fmt.Errorf("value %d: the quote is not closed", len(s.values)+1)
	}
	rest, more = bytes.CutPrefix(skipBlanks(text[end+1:], delimiter), []byte(delimiter))
	if !more && len(rest) > 0 {
		if err := checkBreak(rest[:min(2, len(rest))]); err != nil {
			return nil, nil, false, err
		}
		return nil, nil, false, fmt.Errorf("value %d: expected %q after the closing quote", len(s.values)+1, delimiter)
	}
	if !doubled {
		return text[:end], rest, more, nil
	}
	start := len(s.unquoted)
	for i := 0; i < end; i++ {
		s.unquoted = append(s.unquoted, text[i])
		if text[i] == '"' {
			i++
		}
	}
	return s.unquoted[start:], rest, more, nil
}

// checkBreak fails for a line break in text, which is not quoted.
func checkBreak(text []byte) error {
	switch {
	case bytes.IndexByte(text, '\n') >= 0:
		return errSeveralRecords
	case bytes.IndexByte(text, '\r') >= 0:
		return errCarriageReturn
	}
	return nil
}

// IsFiller reports whether a record is neither a row nor a header: it is blank, or Excel's sep=; line.
func IsFiller(record []byte, delimiter string) bool {
	_, isSep := statedDelimiter(record)
	for value := range bytes.SplitSeq(trim(record), []byte(delimiter)) {
		if value = bytes.TrimSpace(value); len(value) > 0 && string(value) != `""` {
			return isSep
		}
	}
	return true
}

// statedDelimiter reads Excel's sep=; line, which may be quoted or padded.
func statedDelimiter(record []byte) (delimiter string, ok bool) {
	const prefix = "sep="
	line := strings.TrimPrefix(view(trim(record)), `"`)
	if len(line) <= len(prefix) || line[len(prefix)-1] != '=' || !strings.EqualFold(line[:len(prefix)], prefix) {
		return "", false
	}
	delimiter = string(rune(line[len(prefix)]))
	return delimiter, !isLetter(delimiter[0]) && !isDigit(delimiter[0]) && strings.Trim(line[len(prefix)+1:], `"`+delimiter) == ""
}

// OtherDelimiter is the usual delimiter, other than the given one, that record has most of; "" if it has none.
func OtherDelimiter(record []byte, delimiter string) (other string) {
	most := 0
	for _, d := range delimiters {
		if n := bytes.Count(record, []byte(d)); d != delimiter && n > most {
			other, most = d, n
		}
	}
	return other
}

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
