package csvtext

import (
	"bytes"
	"errors"
	"unsafe"

	"github.com/sluicehq/sluice/persistence/record"
)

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

// StepEvent is Step for record i of batch. One that is in doubt gets the event headers for its redrive.
func (t *Tracker) StepEvent(batch *record.Slab, i int) (header []byte, refusal error) {
	header, refusal = t.Step(batch.Body(i))
	if errors.Is(refusal, errInDoubt) {
		batch.SetHeader(i, DelimiterKey, []byte(t.delimiter))
		batch.SetHeader(i, HeaderKey, header)
	}
	return header, refusal
}

// TakeRefusal returns why Mark has refused record i, or nil. A doubt is removed from the record:
// to redrive it is to settle that. A title or a fragment is no row after a redrive either.
func TakeRefusal(batch *record.Slab, i int) error {
	reason, refused := batch.Header(i, refusalKey)
	switch {
	case !refused:
		return nil
	case string(reason) == errInDoubt.Error():
		batch.DropHeader(i, refusalKey)
		return errInDoubt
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
