package csvtext

import (
	"bytes"
	"errors"
	"unsafe"

	"github.com/sluicehq/sluice/persistence/record"
)

// fragmentsMax bounds the events that are refused after one with an unclosed quote.
const fragmentsMax = 100

var (
	errTitle          = errors.New("the line is above the file's header line")
	errFragment       = errors.New("the line is part of a quoted value that began in an earlier event")
	errUnknownColumns = errors.New("this or an earlier line seems to be a header with other columns; " +
		"give each layout its own source, and redrive to read such lines by that header")
)

// Tracker follows the header lines in a sequence of records: those of a file, or all of a source without files.
// It belongs to one goroutine.
//
// A line among the rows becomes their header only in a file, and only if the rows before show that it
// is none of them. After any other line that looks like a header the columns are unknown, until a known
// header comes: senders interleave, and a row of texts may happen to repeat the names.
type Tracker struct {
	config    *Config
	delimiter string
	inFile    bool
	names     *vocabulary
	splitter  Splitter

	header  []byte // in force; nil stands for Config.Columns
	suspect []byte // the line that has made the columns unknown, or nil
	titles  int    // that are still to come

	dataRows, textRows bool // there were rows with, and without, a value that isData
	fragments          int  // how many more events may belong to an open quote
}

// NewTracker returns a Tracker for events that are not of a known file.
func (c *Config) NewTracker() *Tracker {
	return &Tracker{config: c, delimiter: c.Delimiter, names: newVocabulary(c.Columns, c.header)}
}

func (c *Config) fileTracker(h head) *Tracker {
	t := &Tracker{config: c, delimiter: h.delimiter, inFile: true, titles: h.titles}
	t.bind(h.header)
	return t
}

func (t *Tracker) bind(header []byte) {
	own, _ := splitNames(header, t.delimiter) // it has been split before
	t.header = bytes.Clone(header)
	t.suspect = nil
	t.names = newVocabulary(t.config.Columns, t.config.header, own)
}

// Step takes the next record. It returns the header line that names its values, which is nil for
// Config.Columns, and why the record must not be read as a row, if so. The line never changes.
func (t *Tracker) Step(record []byte) (header []byte, refusal error) {
	record = trim(record)
	switch {
	case !t.inFile && t.isFragment(record):
		return nil, errFragment
	case IsFiller(record, t.delimiter):
		return t.header, nil
	case t.titles > 0:
		t.titles--
		return t.header, errTitle
	case t.config.hasHeader != headerNever:
		t.classify(record)
	}
	if t.suspect != nil {
		return t.suspect, errUnknownColumns
	}
	return t.header, nil
}

// isFragment keeps the lines inside a quoted value from passing for rows, where nobody has joined them.
func (t *Tracker) isFragment(record []byte) bool {
	if t.fragments > 0 {
		t.fragments--
		quoting := ScanLine(record, t.delimiter, true)
		if quoting != Open {
			t.fragments = 0
		}
		if quoting != Broken { // else the quote was a stray one, and this record has quotes of its own
			return true
		}
	}
	if ScanLine(record, t.delimiter, false) == Open && bytes.IndexByte(record, '\n') < 0 {
		t.fragments = fragmentsMax
	}
	return false
}

func (t *Tracker) classify(record []byte) {
	// Most rows begin with a number or a time, and need not be split.
	first, _, _ := bytes.Cut(record, []byte(t.delimiter))
	if t.suspect == nil && t.dataRows && isData(first) {
		return
	}
	values, err := t.splitter.Split(record, t.delimiter)
	if err != nil {
		return
	}
	l := t.names.compare(values)
	switch {
	case l.whole && !t.inFile:
		t.suspect = nil
	case l.whole:
		t.bind(record)
	case l.data > 0:
		t.dataRows = true
	case l.mostlyKnown() && t.inFile && t.dataRows && !t.textRows:
		t.bind(record)
	case t.inFile && t.config.hasHeader == headerAlways:
		t.textRows = true
	case l.mostlyKnown(), l.inPlace > 0 && !t.textRows && (t.dataRows || !t.inFile):
		t.suspect = bytes.Clone(record)
	default:
		t.textRows = true
	}
}

// The event headers that say how to read a record. The parse interceptor removes them from the rows it makes.
const (
	// DelimiterKey is on every record of a file.
	DelimiterKey = "csvDelimiter"
	// HeaderKey has the header line in force, if there is one.
	HeaderKey = "csvHeader"
	// refusalKey has the reason why a record must not be read as a row.
	refusalKey = "csvRefusal"
)

// Mark sets the event headers of batch, which has the records in UTF-8 from the last position up to end.
func (f *File) Mark(batch *record.Slab, end int64) {
	common := f.tracker.header
	batch.SetCommon(DelimiterKey, []byte(f.head.delimiter))
	if common != nil {
		batch.SetCommon(HeaderKey, common)
	}
	for i := range batch.Len() {
		header, refusal := common, errFragment
		if f.restEnd == 0 {
			header, refusal = f.tracker.Step(batch.Body(i))
		}
		f.restEnd = 0
		if !bytes.Equal(header, common) {
			batch.SetHeader(i, HeaderKey, header)
		}
		if refusal != nil {
			batch.SetHeader(i, refusalKey, []byte(refusal.Error()))
		}
	}
	f.at = end
}

// StepEvent is Step for record i of batch. One with unknown columns gets the event headers for its redrive.
func (t *Tracker) StepEvent(batch *record.Slab, i int) (header []byte, refusal error) {
	header, refusal = t.Step(batch.Body(i))
	if errors.Is(refusal, errUnknownColumns) {
		batch.SetHeader(i, DelimiterKey, []byte(t.delimiter))
		batch.SetHeader(i, HeaderKey, header)
	}
	return header, refusal
}

// TakeRefusal returns why Mark has refused record i, or nil. errUnknownColumns is removed from the record:
// to redrive it is to settle that. A title or a fragment is no row after a redrive either.
func TakeRefusal(batch *record.Slab, i int) error {
	reason, refused := batch.Header(i, refusalKey)
	switch {
	case !refused:
		return nil
	case string(reason) == errUnknownColumns.Error():
		batch.DropHeader(i, refusalKey)
		return errUnknownColumns
	}
	return errors.New(string(reason))
}

// DelimiterOf is the delimiter of a record with these event headers, which may be empty. A setting that
// was corrected before a redrive counts, unless the header line bears the old delimiter out.
// The result must not be changed.
func (c *Config) DelimiterOf(marked, header []byte) []byte {
	if len(marked) == 0 || c.stated && !bytes.Contains(header, marked) {
		return unsafe.Slice(unsafe.StringData(c.Delimiter), len(c.Delimiter))
	}
	return marked
}
