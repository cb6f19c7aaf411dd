package csvtext

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/java/charsets"
)

const (
	// scanBytes is the block in which what was read before is scanned.
	scanBytes = 1 << 20
	// warningsMax bounds the files of a source whose first line is logged as ambiguous.
	warningsMax = 20
)

// Text is the content of a file.
type Text struct {
	io.ReaderAt
	Charset     *charsets.Charset // with its byte order known
	Begin, Size int64             // no record lies before Begin
	// Ends says that no writer will finish the last line.
	Ends bool
}

// File splits one file into records, and tells the header line of each. Call Seek, then IndexEnd for
// each record of a batch, and then Mark. It belongs to the goroutine of its Config.
//
// Its state follows from the file's content before the position: after a restart or a rewind,
// Seek scans that part again.
type File struct {
	config    *Config
	log       *slog.Logger
	inherited []byte

	head    head
	lines   lines
	charset *charsets.Charset
	tracker *Tracker
	at      int64 // tracker has had the records before this offset
	// restEnd is the newline that ends the record inside which Seek has landed, or else 0.
	restEnd int64

	// The record at openAt has waited since openSince for a closing quote.
	openAt    int64
	openSince time.Time
	abandoned bool
}

// NewFile takes a log that names the file. inherited, unless it is empty, is the header line of a
// file that has none of its own.
func (c *Config) NewFile(log *slog.Logger, inherited []byte) *File {
	return &File{config: c, log: log, inherited: inherited}
}

// Header is the header line in force.
func (f *File) Header() []byte {
	if f.tracker == nil {
		return f.inherited
	}
	return f.tracker.header
}

// Seek prepares for the record at pos. It is not ready while only the next record can tell
// whether the first is a header line.
func (f *File) Seek(ctx context.Context, text Text, pos int64) (ready bool, err error) {
	if !f.head.final || pos < f.at {
		if err := f.readHead(text); err != nil {
			return false, err
		}
	}
	if f.head.unsure && !f.head.final && !text.Ends {
		return false, nil
	}
	f.warn()
	return true, f.scan(ctx, text, pos)
}

func (f *File) readHead(text Text) error {
	raw := make([]byte, min(max(text.Size-text.Begin, 0), headBytes))
	if n, err := text.ReadAt(raw, text.Begin); n < len(raw) {
		return err
	}
	lines := raw
	if !text.Charset.UTF8() {
		lines = text.Charset.Decode(nil, raw)
	}
	full := len(raw) == headBytes
	if full || !text.Ends {
		lines = lines[:bytes.LastIndexByte(lines, '\n')+1]
	}
	f.head = f.config.readHeadAfter(f.inherited, lines)
	f.head.final = f.head.final || full
	f.charset = text.Charset
	f.lines = linesOf(text.Charset)
	f.tracker = f.config.fileTracker(f.head)
	f.at = text.Begin
	f.restEnd = 0
	return nil
}

// warn logs a choice that the file left open. The line is not logged, as it may be data.
func (f *File) warn() {
	h := &f.head
	if !h.guessed && !h.unsure {
		return
	}
	guessed := h.guessed
	h.guessed, h.unsure = false, false
	if f.config.warnings++; f.config.warnings > warningsMax {
		return
	}
	if guessed {
		f.log.Warn("first CSV line has none of the names in columns; taking it as the file's header. If it is a row, set hasHeader = false")
	} else {
		f.log.Warn("first CSV line could be a header with other names than columns; taking it as a row. Set hasHeader to say which it is")
	}
}

// scan gives the tracker the records before pos.
func (f *File) scan(ctx context.Context, text Text, pos int64) error {
	var raw, decoded []byte
	unit := f.charset.Unit()
	for want := int64(scanBytes); f.at < pos; {
		if err := ctx.Err(); err != nil {
			return err
		}
		size := int(min(want, text.Size-f.at))
		raw = slices.Grow(raw[:0], size)[:size]
		if n, err := text.ReadAt(raw, f.at); n < size {
			return err
		}
		from, last := f.at, f.at+int64(size) == text.Size
		for rest := raw; f.at < pos && len(rest) > 0; {
			end := indexEnd(rest, f.lines, f.head.delimiter, last)
			if end < 0 && !last && (f.at > from || want <= recordBytesMax) {
				break
			}
			next := end + unit
			if end < 0 {
				end, next = len(rest), len(rest)
			}
			if f.at+int64(end) > pos && f.startsLine(rest[:pos-f.at]) {
				f.restEnd = f.at + int64(end)
			}
			record := rest[:end]
			if !f.charset.UTF8() {
				decoded = f.charset.Decode(decoded[:0], record)
				record = decoded
			}
			_, _ = f.tracker.Step(record) // its records have been refused already
			f.at = min(f.at+int64(next), pos)
			rest = rest[next:]
		}
		if f.at == from && last {
			return errors.New("the position is beyond the end of the file")
		}
		if f.at == from {
			want *= 2 // not even one record fits
		}
	}
	return nil
}

// startsLine reports whether a line begins after before.
func (f *File) startsLine(before []byte) bool {
	unit := f.charset.Unit()
	return len(before) >= unit && f.charset.UnitAt(before[len(before)-unit:]) == '\n'
}

// IndexEnd is the index of the newline that ends the record at offset, with which raw begins.
// It is -1 if raw has none. ends says that nothing follows raw.
func (f *File) IndexEnd(raw []byte, offset int64, ends bool) int {
	switch {
	case offset < f.restEnd && f.restEnd-offset < int64(len(raw)):
		return int(f.restEnd - offset)
	case offset < f.restEnd:
		return -1
	case f.abandoned && offset == f.openAt:
		return f.charset.IndexNewline(raw)
	}
	return indexEnd(raw, f.lines, f.head.delimiter, ends)
}

// Abandon notes that whole lines wait behind an open quote in the record at offset. Once that has
// lasted for patience, it takes the quote for a stray one and reports true.
func (f *File) Abandon(offset int64, patience time.Duration) bool {
	if f.openSince.IsZero() || offset != f.openAt {
		f.openAt, f.openSince, f.abandoned = offset, time.Now(), false
	}
	if f.abandoned || time.Since(f.openSince) < patience {
		return false
	}
	f.abandoned = true
	return true
}
