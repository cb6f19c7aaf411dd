package http

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// batchSink posts many events in a request. A delivery may take several requests; see delivery.
type batchSink struct {
	*client
	pacer
	limit   sizeLimit
	settled settledEvents
	events  []event // of the current delivery; kept for its capacity

	// refusedInARow counts the dead letters since the server last accepted an event.
	refusedInARow int
	// refusedSince is when outageWait began; zero if an event was accepted since.
	refusedSince time.Time
	refusedBatch refusedBatch
	// resumeWith, unless 0, is the number of events that a split had come down to when its delivery
	// failed. Starting over would never end against a server that allows a few requests at a time.
	resumeWith int

	// The last Retry-After, and the failure that it came with.
	notBefore time.Time
	throttled error
}

// refusedBatch describes the current batch while the server accepts nothing of it, and is otherwise zero.
type refusedBatch struct {
	events int  // at the last attempt
	grown  bool // later events have joined it
}

func newBatchSink(c *client) *batchSink {
	return &batchSink{client: c, limit: sizeLimit{max: c.maxBytes, bytes: c.maxBytes}}
}

// Most implements api.Sized.
func (b *batchSink) Most(int) int { return b.batchSize }

// Deliver implements api.Sink.
func (b *batchSink) Deliver(ctx context.Context, batch *api.Batch) error {
	// An error rather than a sleep, so that a sink group can use another sink meanwhile.
	if left := time.Until(b.notBefore); left > 0 {
		return fmt.Errorf("%w (Retry-After: %v left)", b.throttled, left.Round(time.Second))
	}
	if err := b.rest(ctx); err != nil {
		return err
	}
	b.events = appendEvents(b.events[:0], batch)
	defer clear(b.events)
	b.settled.recall(batch.Origin, b.events)

	d := delivery{batchSink: b}
	if err := d.run(ctx); err != nil {
		b.pause = 0 // the channel's
		b.settled.remember(b.events, b.batchSize)
		return err
	}
	b.settled.forget(b.events)
	b.refusedBatch = refusedBatch{}
	b.paceBy(d.backOff)
	for i := range b.events {
		if e := &b.events[i]; e.code != "" {
			b.env.DeadLetter(e.slab, e.i, e.code, e.reason)
		}
	}
	return nil
}

// verdict is what a response means for the events of its request.
type verdict int

const (
	accepted verdict = iota
	refused          // perhaps because of one of the events
	retry            // whatever the events are
)

// classify applies the rollback properties to a batch. A rule for the exact status always holds.
// Wider ones do not cover the statuses that say nothing of the events.
func (h *httpSettings) classify(r response) verdict {
	again, exact := h.rollback.said[strconv.Itoa(r.status)]
	group, grouped := h.rollback.said[strconv.Itoa(r.status/100)+"XX"]
	switch {
	case exact:
	case aboutTheRequest(r.status), r.retryAfter > 0:
		again = true
	case grouped:
		again = group
	default:
		again = h.rollback.otherwise && !aboutTheContent(r.status) && !r.badRow
	}
	switch {
	case again:
		return retry
	case r.success():
		return accepted
	}
	return refused
}

func aboutTheContent(status int) bool {
	return status == http.StatusBadRequest || status == http.StatusRequestEntityTooLarge || status == http.StatusUnprocessableEntity
}

func aboutTheRequest(status int) bool {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed,
		http.StatusProxyAuthRequired, http.StatusRequestTimeout, http.StatusUnsupportedMediaType, http.StatusTooManyRequests,
		http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return status/100 == 3
}

const (
	// requestBytesMin is the least that a sizeLimit shrinks to: a quarter of a second at 128 kbit/s.
	requestBytesMin = 4 << 10
	// slowRequest is how long a request must have taken for its failure to be attributed to its size.
	slowRequest = time.Second
)

// sizeLimit adapts the size of requests to a server or proxy that limits their bytes or their time.
// Invariant: min(requestBytesMin, max) <= bytes <= max.
type sizeLimit struct{ bytes, max int }

// shrink lowers the limit after a request of size bytes has failed.
func (l *sizeLimit) shrink(size int) {
	l.bytes = min(l.bytes, max(size/2, requestBytesMin))
}

// grow raises the limit after a success. It takes 23 calls to undo a shrink, so few requests are wasted on a lasting limit.
func (l *sizeLimit) grow() {
	l.bytes += min(l.bytes/32, l.max-l.bytes)
}

// event is a record of the batch that is being delivered.
type event struct {
	slab  *record.Slab
	i     int
	place record.Offset // in its channel; -1 if unknown
	outcome
}

// outcome is what has become of an event. An event is open until it is done.
type outcome struct {
	done         bool
	code, reason string // if it is a dead letter
}

func appendEvents(events []event, batch *api.Batch) []event {
	for n, v := range batch.Views {
		for i := range v.Count {
			e := event{slab: v.Slab, i: v.First + i, place: -1}
			if batch.Origin != "" && batch.Places != nil {
				e.place = batch.Places[n] + record.Offset(i)
			}
			events = append(events, e)
		}
	}
	return events
}

// trimDone returns events from the first open one to the last.
func trimDone(events []event) []event {
	for len(events) > 0 && events[0].done {
		events = events[1:]
	}
	for len(events) > 0 && events[len(events)-1].done {
		events = events[:len(events)-1]
	}
	return events
}

// settledEvents remembers what failed deliveries have achieved. The channel offers their whole
// batch again, and a server that accepts only a few requests at a time would otherwise get the
// same first events for ever. It is in memory only: forgetting causes duplicates, never loss.
type settledEvents struct {
	origin   string
	outcomes map[eventID]outcome
}

// eventID has a hash of the body, in case a place is used twice, as in a truncated partition.
type eventID struct {
	place record.Offset
	body  uint64
}

// settledBatchesMax bounds settledEvents, in which events that another sink delivered would stay.
const settledBatchesMax = 4

var bodySeed = maphash.MakeSeed()

func (e *event) id() eventID {
	return eventID{e.place, maphash.Bytes(bodySeed, e.slab.Body(e.i))}
}

// recall gives the events of a batch from origin the outcomes that are remembered.
func (s *settledEvents) recall(origin string, events []event) {
	if origin != s.origin {
		*s = settledEvents{origin: origin}
	}
	if len(s.outcomes) == 0 {
		return
	}
	for i := range events {
		events[i].outcome = s.outcomes[events[i].id()]
	}
}

// remember stores the outcomes of events after a failed delivery.
func (s *settledEvents) remember(events []event, batchSize int) {
	if s.outcomes == nil || len(s.outcomes) > settledBatchesMax*batchSize {
		s.outcomes = map[eventID]outcome{}
	}
	for i := range events {
		if e := &events[i]; e.done && e.place >= 0 {
			s.outcomes[e.id()] = e.outcome
		}
	}
}

// forget drops them after a successful delivery.
func (s *settledEvents) forget(events []event) {
	for i := 0; i < len(events) && len(s.outcomes) > 0; i++ {
		delete(s.outcomes, events[i].id())
	}
}

// The values of batchFormat.
const (
	batchNone  = "none"
	batchLines = "lines"
	batchArray = "array"
)

// codeSerialize is the code of a dead letter that the format cannot hold.
const codeSerialize = "serialize"

var (
	errLineBreak = errors.New("the body has several lines, which the server would take for several events; set eventFormat = json or batchFormat = array")
	errNotUTF8   = errors.New("the event is not UTF-8, so JSON cannot hold it; set the source's character set, or send bodies as lines")
)

// format is how events are written into a request. One event is always one line or one element,
// whatever it holds, and loses only insignificant line breaks.
type format struct {
	batch       string
	withHeaders bool // eventFormat = json
}

func readFormat(s topologies.Settings) format {
	return format{batch: word(s, "batchFormat"), withHeaders: word(s, "eventFormat") == "json"}
}

// word is the value of an enum.
func word(s topologies.Settings, property string) string {
	return strings.ToLower(strings.TrimSpace(s.String(property)))
}

func (f format) mediaType() string {
	switch {
	case f.batch == batchLines && f.withHeaders:
		return "application/x-ndjson"
	case f.batch == batchArray, f.withHeaders:
		return "application/json"
	}
	return "text/plain"
}

// skips reports whether there is nothing to send of an event. Flume's sink skips those too.
func (f format) skips(s *record.Slab, i int) bool {
	return !f.withHeaders && len(s.Body(i)) == 0
}

// begin starts a request, append adds to it, and end completes it.
func (f format) begin(dst []byte) []byte {
	if f.batch == batchArray {
		return append(dst, '[')
	}
	return dst
}

func (f format) end(dst []byte) []byte {
	if f.batch == batchArray {
		return append(dst, ']')
	}
	return dst
}

// append adds an event. After an error its result is not to be used, and dst is still valid.
func (f format) append(dst []byte, s *record.Slab, i int) (_ []byte, err error) {
	if f.batch == batchArray && len(dst) > len("[") {
		dst = append(dst, ',')
	}
	switch {
	case f.withHeaders:
		dst, err = appendEvent(dst, s, i)
	case f.batch == batchArray:
		dst, err = appendElement(dst, s.Body(i))
	case f.batch == batchLines:
		dst, err = appendLine(dst, s.Body(i))
	default:
		dst = append(dst, s.Body(i)...)
	}
	if f.batch == batchLines {
		dst = append(dst, '\n')
	}
	return dst, err
}

// appendLine appends body without a line end.
func appendLine(dst, body []byte) ([]byte, error) {
	body = bytes.TrimSuffix(body, []byte("\n"))
	if bytes.IndexByte(body, '\n') < 0 {
		return append(dst, body...), nil
	}
	compacted := bytes.NewBuffer(dst)
	if json.Compact(compacted, body) != nil {
		return dst, errLineBreak
	}
	return compacted.Bytes(), nil
}

// appendElement appends a JSON object or array as it is, and other text as a string.
// So the line 007 or true stays text.
func appendElement(dst, body []byte) ([]byte, error) {
	if !utf8.Valid(body) {
		return dst, errNotUTF8
	}
	start := bytes.TrimLeft(body, " \t\r\n")
	if len(start) > 0 && (start[0] == '{' || start[0] == '[') && json.Valid(body) {
		return append(dst, body...), nil
	}
	return datum.AppendString(dst, body), nil
}

// appendEvent appends the form that the http source and Flume's JSONHandler read.
func appendEvent(dst []byte, s *record.Slab, i int) ([]byte, error) {
	start := len(dst)
	dst = append(dst, `{"headers":{`...)
	for name, value := range s.Headers(i) {
		dst = datum.AppendName(dst, name)
		dst = datum.AppendString(dst, value)
	}
	dst = append(dst, `},"body":`...)
	dst = datum.AppendString(dst, s.Body(i))
	if !utf8.Valid(dst[start:]) {
		return dst, errNotUTF8
	}
	return append(dst, '}'), nil
}
