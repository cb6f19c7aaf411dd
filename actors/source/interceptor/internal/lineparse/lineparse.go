// Package lineparse is the parse interceptor: it makes a JSON object with typed fields of a line
// of text.
//
// A format splits a line into the texts of its fields, and a writer gives each text its type.
// Nothing is lost on the way: a line that does not match is kept whole, as is one with a value
// that does not fit its declared type.
package lineparse

import (
	"encoding/json"
	"errors"
	"log/slog"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/source/interceptor/internal/reject"
	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

const (
	// fieldsMax bounds the fields of a pattern, and those of a logfmt line.
	fieldsMax = 1000
	// patternMax bounds the bytes of a pattern as it is written.
	patternMax = 16 << 10
	// depthMax bounds the parts of a dotted name.
	depthMax = 16

	timeHeader = "timestamp"
	// ErrorHeader marks a line that does not match.
	ErrorHeader = "parseError"
)

var (
	marked = []byte("true")

	errEmpty = errors.New("the line is empty")
	// errNoEvent is the result for a CSV line that is blank or names the columns.
	errNoEvent = errors.New("no row")
)

// format reads the lines of one kind of log.
type format interface {
	// parse writes line as an object. An error says why the line does not match, without quoting it.
	parse(w *writer, line []byte) error
}

// Env is what the interceptor needs of its node and of the package above.
type Env struct {
	DeadLetters reject.DeadLetters
	// Unmatched counts the lines that do not match. It may be nil.
	Unmatched *atomic.Int64
	// FromFiles says that the source tells the header line of each CSV record.
	FromFiles bool
	// Now completes times that have no year or no offset.
	Now   func() time.Time
	Log   *slog.Logger
	Regex func(pattern string) (Matcher, error)
	// Grok is Regex for the format grok.
	Grok func(pattern string) (Matcher, error)
}

// Interceptor replaces each body with its fields.
type Interceptor struct {
	format    format
	out       writer
	preserve  bool
	marked    bool // a line of the current batch is
	onInvalid reject.Policy
	unmatched *atomic.Int64
}

// New checks the settings and compiles the pattern.
func New(s topologies.Settings, env Env) (*Interceptor, error) {
	in := &Interceptor{
		format:    newFormat(s, env),
		preserve:  s.Bool("preserveExisting"),
		onInvalid: reject.Read(s, "onInvalid", env.DeadLetters),
		unmatched: env.Unmatched,
	}
	in.out.times.Now = env.Now
	in.out.log = env.Log.With("interceptor", s.Name())
	in.out.fractions = fractions{}
	return in, s.Err()
}

// Intercept implements interceptor.Interceptor.
func (in *Interceptor) Intercept(batch *record.Slab) error {
	in.marked = false
	batch.Keep(func(i int) bool { return in.event(batch, i) })
	if _, isCSV := in.format.(*table); isCSV {
		unbind(batch, in.marked)
	}
	return nil
}

// event reports whether record i stays.
func (in *Interceptor) event(batch *record.Slab, i int) bool {
	if recordfield.IsTombstone(batch, i) {
		return true
	}
	w := &in.out
	w.reset()
	w.times.Begin(batch, i)
	if err := in.parse(batch, i); err != nil {
		return !errors.Is(err, errNoEvent) && in.mismatch(batch, i, err)
	}
	batch.SetBody(i, w.buf)
	if !w.hasTime {
		return true
	}
	if in.preserve {
		if _, exists := batch.Header(i, timeHeader); exists {
			return true
		}
	}
	batch.SetHeader(i, timeHeader, strconv.AppendInt(w.buf[:0], w.millis, 10))
	return true
}

// parse leaves the new body of record i in in.out.
func (in *Interceptor) parse(batch *record.Slab, i int) error {
	line := trimLine(batch.Body(i))
	if csv, isCSV := in.format.(*table); isCSV {
		csv.bind(batch, i)
	} else if len(line) == 0 {
		return errEmpty
	}
	if err := in.format.parse(&in.out, line); err != nil {
		return err
	}
	return in.out.finish()
}

// trimLine removes what Windows programs put around a line.
func trimLine(body []byte) []byte {
	line := textfile.TrimBOM(body)
	for len(line) > 0 && (line[len(line)-1] == '\r' || line[len(line)-1] == '\n') {
		line = line[:len(line)-1]
	}
	return line
}

// mismatch handles a line that does not match. A dead letter is the line as it came, so that it
// can be redriven through a corrected pattern.
func (in *Interceptor) mismatch(batch *record.Slab, i int, reason error) (keep bool) {
	if in.unmatched != nil {
		in.unmatched.Add(1)
	}
	if !in.onInvalid.Apply(batch, i, "parse_failed", reason.Error) {
		return false
	}
	w := &in.out
	w.buf = appendString(append(w.buf[:0], `{"message":`...), batch.Body(i))
	w.buf = appendString(append(w.buf, `,"_parse_error":`...), []byte(reason.Error()))
	w.buf = append(w.buf, '}')
	batch.SetBody(i, w.buf)
	batch.SetHeader(i, ErrorHeader, marked)
	in.marked = true
	return true
}

// Unwrap returns the line in a body that mismatch has made, unless fields were added or removed since.
func Unwrap(body []byte) (line []byte, ok bool) {
	var fields map[string]string
	if json.Unmarshal(body, &fields) != nil || len(fields) != 2 {
		return nil, false
	}
	message, hasLine := fields["message"]
	_, hasReason := fields["_parse_error"]
	return []byte(message), hasLine && hasReason
}
