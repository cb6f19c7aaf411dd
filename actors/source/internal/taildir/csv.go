package taildir

import (
	"bytes"
	"context"

	"github.com/sluicehq/sluice/actors/source/internal/csvtext"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/persistence/record"
)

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
