package taildir

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/containerlog"
	"github.com/sluicehq/sluice/actors/source/internal/csvtext"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/actors/source/internal/multiline"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// textReader reads events that are not simply a file's lines as they stand: it decodes,
// drops a byte order mark and joins lines. A position is always the start of an event,
// so an incomplete one is read again, after a restart as well.
type textReader struct {
	charset   *charsets.Charset
	marked    bool // a byte order mark of UTF-16 or UTF-32 overrides charset
	dropBOM   bool
	joiner    *multiline.Joiner    // nil: an event is a line, or container joins them
	container *containerlog.Joiner // nil unless format = container
	csv       *csvtext.Config      // nil unless an interceptor parses the lines as CSV
	quoteWait time.Duration        // how long lines wait behind an open quote
	log       *slog.Logger
	waiting   waitingEvents
	counters  *api.Counters
	decoded   []byte
	// After next has returned a batch: the predecessor of its file, and whether the first
	// event continues that one's.
	predecessor *tailFile
	continued   bool
}

func newTextReader(settings topologies.Settings, env api.Env) *textReader {
	r := &textReader{dropBOM: settings.Bool("dropBOM"), counters: env.Counters, log: env.Log}
	r.marked = !settings.Has("inputCharset") && !env.Compat
	r.waiting = waitingEvents{timeout: multiline.Timeout(settings), events: map[*tailFile]waitingEvent{}}
	var err error
	if r.charset, err = charsets.Lookup(settings.String("inputCharset")); err != nil {
		settings.Fail("inputCharset", err.Error())
		return r
	}
	r.joiner = multiline.New(settings)
	switch format := strings.ToLower(settings.String("format")); {
	case format == "text":
		r.csv = csvtext.OfSource(settings)
	case format != "container":
		settings.Fail("format", fmt.Sprintf("%q is neither text nor container", format))
	case !r.charset.UTF8():
		settings.Fail("format", "container cannot be combined with inputCharset")
	default:
		r.container = containerlog.NewJoiner(r.joiner, containerlog.Limits{
			BatchSize: settings.Int("batchSize"), LineBytes: settings.Int("multilineMaxBytes"), Timeout: r.waiting.timeout,
		})
		r.joiner = nil
		r.marked = false
	}
	return r
}

// joins reports whether an event may have several lines.
func (r *textReader) joins() bool { return r.joiner != nil || r.container != nil }

// next is tailFile.next with the reader's options. With flushEvent, the last whole line
// of the file ends an event.
func (r *textReader) next(ctx context.Context, f *tailFile, batchSize int, flush, flushEvent bool) (batch *record.Slab, tooLong bool, err error) {
	joins := r.joins()
	r.predecessor, r.continued = nil, false
	if joins {
		r.predecessor = r.predecessorOf(f)
	}
	charset, skip, err := r.encodingOf(f)
	if charset == nil {
		return nil, false, err
	}
	if charset.UTF8() && skip == 0 && !joins && f.gzip == nil && r.csv == nil {
		return f.next(batchSize, flush)
	}
	end := int64(f.bounds.Limit(uint64(f.pos), uint64(f.size)))
	if end <= f.pos {
		return nil, false, nil
	}
	flush = flush || f.gzip != nil
	if r.csv != nil {
		if ready, err := r.seekCSV(ctx, f, charset, f.pos+int64(skip), flush); !ready {
			return nil, false, err
		}
	}
	flush = flush || end < f.size
	if !flush && !flushEvent && r.lineGoesOn(f, charset, end) {
		return nil, false, nil
	}
	for want := min(batching.BlockMax, int64(f.average)*int64(batchSize)+4096); ; want *= 2 {
		want = min(want, end-f.pos)
		raw := record.GetBuffer(int(want))[:want]
		if n, err := f.content().ReadAt(raw, f.pos); n < len(raw) {
			record.PutBuffer(raw)
			return nil, false, ignoreEOF(err) // truncated; the next look tells
		}
		last := f.pos+want == end
		b := textBlock{textReader: r, file: f, charset: charset, raw: raw, at: skip, batch: record.NewSlab(int(want) + batching.Headroom)}
		b.parseEvents(batchSize, last && flush, last && (flush || flushEvent))
		if b.used > 0 {
			f.advance(raw[:b.used], b.batch.Len())
			r.counters.Malformed.Add(b.malformed)
			delete(r.waiting.events, f)
			tooLong, f.split = b.tooLong && !f.split, b.tooLong
		} else if last {
			f.scanned = end
			r.waiting.note(f, b.rest, f.pos+int64(b.at))
			if r.continued {
				r.waiting.carried(r.predecessor, f)
			}
		}
		record.PutBuffer(raw)
		if b.used > 0 {
			if r.csv != nil {
				f.markCSV(b.batch)
			}
			return b.batch, tooLong, nil
		}
		b.batch.Release()
		// A file that keeps growing is never idle, so nothing else would end the wait behind a stray quote.
		again := last && r.csv != nil && !f.endsInLine() && f.csv.file.Abandon(f.pos+int64(b.at), r.quoteWait)
		if last && !again {
			return nil, false, nil
		}
	}
}

// lineGoesOn reports that no line has ended since f was last read. It keeps a very long
// line from being read again whenever it grows.
func (r *textReader) lineGoesOn(f *tailFile, charset *charsets.Charset, end int64) bool {
	from := f.scanned - f.scanned%int64(charset.Unit())
	if from-f.pos < batching.BlockMax || end < from || end-from > batching.BlockMax || end-f.pos >= int64(batching.LineLimit(f.split)) {
		return false
	}
	added := make([]byte, end-from)
	if n, _ := f.content().ReadAt(added, from); n < len(added) || charset.IndexNewline(added) >= 0 {
		return false
	}
	f.scanned = end
	return true
}

// textBlock splits bytes of a file, which begin with an event, into records.
type textBlock struct {
	*textReader
	file    *tailFile
	charset *charsets.Charset
	raw     []byte
	batch   *record.Slab

	at        int    // the next line
	used      int    // the end of the last record
	tooLong   bool   // that record is a piece of a line that is too long
	rest      []byte // the incomplete event between used and at; nil if there is none
	malformed int64  // lines before used
	flawed    int64  // malformed lines before at
}

// parseEvents fills the batch. With endsLine the end of raw ends a line, and with
// endsEvent an event.
func (b *textBlock) parseEvents(batchSize int, endsLine, endsEvent bool) {
	b.file.starts = b.file.starts[:0]
	if b.container != nil {
		b.parseContainerEvents(batchSize, endsLine, endsEvent)
		return
	}
	j := b.joiner
	for b.batch.Len() < batchSize && b.at < len(b.raw) && !b.tooLong {
		line, next, tooLong := b.line(endsLine)
		if next == b.at {
			break
		}
		text, valid := b.decode(line)
		if !tooLong {
			text = bytes.TrimSuffix(text, []byte("\r"))
		}
		if b.predecessor != nil && !tooLong && b.used == 0 && !j.Pending() {
			j.Resume(b.waiting.events[b.predecessor].body)
			b.continued = !j.EndsBefore(text)
			if !b.continued {
				j.Take() // it stays with its own file
			}
		}
		if j != nil && (tooLong && j.Pending() || j.EndsBefore(text)) {
			b.emit(j.Take())
			if b.batch.Len() >= batchSize {
				return
			}
		}
		b.at, b.tooLong = next, tooLong
		if !valid {
			b.flawed++
		}
		if j == nil || tooLong {
			b.emit(text)
		} else if j.Add(text) {
			b.emit(j.Take())
		}
	}
	switch {
	case j == nil || !j.Pending():
	case endsEvent:
		b.emit(j.Take())
	default:
		b.rest = append([]byte{}, j.Take()...)
	}
}

// line finds the line at b.at, and where the next begins: at b.at if it is not complete.
func (b *textBlock) line(endsLine bool) (line []byte, next int, tooLong bool) {
	limit := batching.LineLimit(b.file.split && b.at == 0)
	raw := b.raw[b.at:min(len(b.raw), b.at+limit)]
	switch n := b.indexEnd(raw, endsLine); {
	case n >= 0:
		return raw[:n], b.at + n + b.charset.Unit(), false
	case len(raw) == limit:
		raw = raw[:b.charset.Whole(raw)]
		return raw, b.at + len(raw), true
	case endsLine:
		return raw, len(b.raw), false
	}
	return nil, b.at, false
}

// indexEnd finds the newline that ends the line at b.at. In CSV, a quoted one ends none.
func (b *textBlock) indexEnd(raw []byte, endsLine bool) int {
	if b.csv == nil {
		return b.charset.IndexNewline(raw)
	}
	return b.file.csv.file.IndexEnd(raw, b.file.pos+int64(b.at), endsLine)
}

// decode converts line to UTF-8. A file in UTF-8 keeps its bytes, valid or not.
func (b *textBlock) decode(line []byte) (text []byte, valid bool) {
	if b.charset.UTF8() {
		return line, true
	}
	text, valid = b.charset.DecodeWith(b.decoded[:0], line, "\uFFFD")
	if cap(text) <= batching.BlockMax {
		b.decoded = text
	}
	return text, valid
}

// emit makes a record of the lines between used and at.
func (b *textBlock) emit(body []byte) {
	b.batch.Append(body)
	b.file.starts = append(b.file.starts, b.used)
	b.used, b.malformed = b.at, b.flawed
}

// markMax is the length of the longest byte order mark.
const markMax = 4

// encodingOf is the character set of f with its byte order, or nil while the file is too
// short to tell, and how many bytes at f.pos are no text.
func (r *textReader) encodingOf(f *tailFile) (_ *charsets.Charset, skip int, _ error) {
	head := f.head
	if head == nil {
		head = make([]byte, min(markMax, f.size))
		if n, err := f.content().ReadAt(head, 0); n < len(head) {
			return nil, 0, ignoreEOF(err)
		}
		if len(head) == markMax {
			f.head = head
		}
	}
	charset, mark := r.charsetFor(head).Sniff(head)
	if charset == nil {
		return nil, 0, nil
	}
	if unit := int64(charset.Unit()); f.pos > 0 { // inside a code unit, if the file was read as UTF-8 before
		return charset, int((unit - f.pos%unit) % unit), nil
	}
	if mark == 0 && r.dropBOM {
		mark = charset.BOM(head)
	}
	return charset, mark, nil
}

// charsetFor is the character set of a file that begins with head.
func (r *textReader) charsetFor(head []byte) *charsets.Charset {
	if r.marked {
		return fileio.MarkedCharset(head, r.charset)
	}
	return r.charset
}

// storedHeaderMax keeps checkpoints small. A longer header line does not outlive a truncation.
const storedHeaderMax = 16 << 10

// csvState is what a file has if an interceptor parses its lines as CSV.
type csvState struct {
	file *csvtext.File // of the current content; nil until that is read
	// header is the last header line in force. Checkpoints have it, because a writer that goes on
	// after copytruncate does not repeat it.
	header []byte
}

// seekCSV prepares f.csv.file for the record at pos, and reports whether that may be read now.
func (r *textReader) seekCSV(ctx context.Context, f *tailFile, charset *charsets.Charset, pos int64, ends bool) (ready bool, err error) {
	if f.csv.file == nil {
		f.csv.file = r.csv.NewFile(r.log.With("file", f.path), f.csv.header)
	}
	text := csvtext.Text{ReaderAt: f.content(), Charset: charset, Size: f.size, Ends: ends}
	if len(f.head) > 0 && f.head[0] == 0 {
		if text.Begin, err = zerosEnd(f.content(), 0, pos); err != nil {
			return false, err
		}
		text.Begin -= text.Begin % int64(charset.Unit())
	}
	ready, err = f.csv.file.Seek(ctx, text, pos)
	return ready && err == nil, ignoreEOF(err) // truncated; the next look tells
}

// markCSV gives the batch that was just read from f the header lines of its records.
func (f *tailFile) markCSV(batch *record.Slab) {
	f.csv.file.Mark(batch, f.pos)
	header := f.csv.file.Header()
	if len(header) > storedHeaderMax {
		header = nil
	}
	if !bytes.Equal(header, f.csv.header) {
		f.csv.header = header
		f.remember()
	}
}
