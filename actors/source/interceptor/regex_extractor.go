package interceptor

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/sluicehq/sluice/actors/source/interceptor/internal/reject"
	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// regexExtractor sets headers to the groups of the first match in the body.
// A record that takes too long to match is rejected.
type regexExtractor struct {
	matcher   Matcher
	outputs   []extraction
	compat    bool
	log       *slog.Logger
	name      string
	onTimeout reject.Policy
	slow      []int // scratch: the records that timed out, ascending
	loc       []int // scratch
	text      []byte
	unread    atomic.Int64 // texts that were no such time
	toldTime  bool
	times     eventtime.Context
}

// extraction is where a group goes: as it is, or as a time in ms.
type extraction struct {
	header  string
	millis  eventtime.ParseFunc // nil: as it is
	pattern string
}

func newRegexExtractor(s topologies.Settings, env Env) (Interceptor, error) {
	r := &regexExtractor{compat: env.Compat, log: env.Log, name: s.Name(), onTimeout: reject.Withhold(env.DeadLetters)}
	r.times.Now = env.Faults.Now
	var err error
	if s.String("regex") == "" {
		s.Fail("regex", "is missing")
		return nil, s.Err()
	}
	if r.matcher, err = CompileJava(s.String("regex")); err != nil {
		s.Fail("regex", err.Error())
		return nil, s.Err()
	}
	if len(s.List("serializers")) == 0 {
		s.Fail("serializers", "is missing: name one for each group of the regex")
		return nil, s.Err()
	}
	for _, name := range s.List("serializers") {
		out, err := newExtraction(s, "serializers."+name+".", env.Compat)
		if err != nil {
			return nil, err
		}
		r.outputs = append(r.outputs, out)
	}
	if n := r.matcher.Groups(); len(r.outputs) > n {
		r.outputs = r.outputs[:n] // the others never get a group
	}
	return r, s.Err()
}

func newExtraction(s topologies.Settings, prefix string, compat bool) (extraction, error) {
	typ := strings.TrimSpace(s.String(prefix + "type"))
	if typ == "" {
		typ = "default"
	}
	kind, ok := kinds.Lookup(kinds.Extractor, typ)
	if !ok {
		s.Fail(prefix+"type", fmt.Sprintf("%q is neither default nor millis", typ))
		return extraction{}, s.Err()
	}
	own := s.Sub(prefix, kind)
	out := extraction{header: own.String("name")}
	if out.header == "" {
		s.Fail(prefix+"name", "is missing: set the name of the header")
		return extraction{}, s.Err()
	}
	if kind.Name != "millis" {
		return out, nil
	}
	if own.String("pattern") == "" {
		s.Fail(prefix+"pattern", "is missing: set a date pattern, such as yyyy-MM-dd HH:mm:ss")
		return extraction{}, s.Err()
	}
	var err error
	out.pattern = own.String("pattern")
	if out.millis, err = eventtime.FlumePattern(out.pattern, eventtime.Joda, time.Local, compat); err != nil {
		s.Fail(prefix+"pattern", err.Error())
	}
	return out, s.Err()
}

func (r *regexExtractor) Intercept(batch *record.Slab) error {
	r.slow = r.slow[:0]
	for i := range batch.Len() {
		var err error
		if r.loc, err = r.matcher.Find(batch.Body(i), 0, r.loc); err != nil {
			r.slow = append(r.slow, i)
			continue
		}
		if len(r.loc) == 0 {
			continue
		}
		if err = r.extract(batch, i); err != nil {
			return err
		}
	}
	if len(r.slow) > 0 { // only now, since an error must drop nothing
		batch.Keep(func(i int) bool {
			_, slow := slices.BinarySearch(r.slow, i)
			return !slow || timedOut(r.onTimeout, batch, i)
		})
	}
	return nil
}

func (r *regexExtractor) extract(batch *record.Slab, i int) error {
	r.times.Begin(batch, i)
	for g := range r.outputs {
		out := &r.outputs[g]
		start, end := r.loc[2*g+2], r.loc[2*g+3]
		switch {
		case start < 0:
			if r.compat { // Flume sets a header without value; files hold it as ""
				batch.SetHeader(i, out.header, nil)
			}
		case out.millis == nil:
			body, _ := batch.Span(i)
			batch.MarkHeader(i, out.header, body+start, body+end)
		default:
			if err := r.setMillis(batch, i, out, batch.Body(i)[start:end]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *regexExtractor) setMillis(batch *record.Slab, i int, out *extraction, text []byte) error {
	t, err := out.millis(unsafe.String(unsafe.SliceData(text), len(text)), &r.times)
	if err == nil {
		r.text = strconv.AppendInt(r.text[:0], t.UnixMilli(), 10)
		batch.SetHeader(i, out.header, r.text)
		return nil
	}
	if errors.Is(err, eventtime.ErrZoneName) {
		err = fmt.Errorf("%s: header %s: %w", r.name, out.header, err)
	} else { // the parser's error may quote the text, which a later interceptor may have to mask
		err = fmt.Errorf("%s: header %s: the group %w %s", r.name, out.header, eventtime.ErrDate, out.pattern)
	}
	if r.compat {
		return err
	}
	if r.unread.Add(1); !r.toldTime {
		r.toldTime = true
		r.log.Warn("cannot parse timestamp; header not set", "interceptor", r.name, "err", err)
	}
	return nil
}
