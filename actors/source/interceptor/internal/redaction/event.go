package redaction

import (
	"fmt"

	"github.com/sluicehq/sluice/actors/source/interceptor/internal/payload"
	"github.com/sluicehq/sluice/persistence/record"
)

// part is the body or a header of the current event.
type part struct {
	name string
	headerRule
	value   []byte // in the batch
	masked  []byte // in Interceptor.out, if changed
	changed bool
	// rest is value without its named fields. masked would not show a copy of which a part is masked.
	rest []byte
}

// problem is why an event cannot be masked for certain. No reason quotes the event.
type problem struct {
	code, reason string
	// keepable says that onInvalid = keep lets the event pass, masked as far as possible.
	keepable bool
}

var (
	notJSON = problem{"invalid_json", "the body is not a JSON object or array, so its fields cannot be redacted", true}
	tooMany = problem{"too_many_matches", fmt.Sprintf("the event has more than %d matches or hidden values", matchesMax), true}

	unparsed = problem{"unparsed_line", "parse could not read the line, so its fields cannot be redacted; correct the pattern, and redrive it", true}
	keyHides = problem{code: "masked_key", reason: "the key holds a value to redact, and masked keys would be equal; " +
		"set mode = hash and headers = key, or exceptHeaders = key to leave it in clear"}
	keyCopies = problem{code: "masked_key", reason: "the key repeats a hidden value, which its other records and its tombstone may lack; " +
		"set headers = key to hash every key, or exceptHeaders = key to leave it in clear"}
	binaryHeader = problem{code: "not_text", reason: "the key or a header is typed, compressed or binary, and redact cannot edit it; " +
		"name it in headers to replace it whole, or remove it with remove_header"}
)

func notText(format payload.Format) problem {
	return problem{
		code:     "not_text",
		reason:   "the body is " + string(format) + ", and redact edits only JSON and UTF-8 text; decode it first, or mask it in its producer",
		keepable: format == payload.Binary,
	}
}

// event reports whether record i stays. A rejected event is left as it came.
func (in *Interceptor) event(batch *record.Slab, i int) (keep bool) {
	in.load(batch, i)
	in.mask(batch, i)
	if p := in.problem; p.code != "" {
		policy := in.withhold
		if p.keepable {
			policy = in.onInvalid
		}
		if !policy.Apply(batch, i, p.code, func() string { return p.reason }) {
			return false
		}
	}
	if in.body.changed {
		batch.SetBody(i, in.body.masked)
	}
	for n := range in.headers {
		if h := &in.headers[n]; h.changed {
			batch.SetHeader(i, h.name, h.masked)
		}
	}
	return true
}

// load makes record i the current event. It leaves out the headers that stay as they are.
func (in *Interceptor) load(batch *record.Slab, i int) {
	in.search.resetEvent()
	in.body.value = batch.Body(i)
	in.headers = in.headers[:0]
	aliases := false
	for name, value := range batch.Headers(i) {
		if name == "parseError" {
			in.search.unparsed = true
		}
		rule := in.rules.of(name)
		switch {
		case rule.alias:
			aliases = aliases || rule.treatment == replaced
		case rule.treatment == skipped, rule.treatment == ownHeader && isOwnValue(value):
		default:
			in.headers = append(in.headers, part{name: name, headerRule: rule, value: value})
		}
	}
	if aliases {
		in.followAliases(batch, i)
	}
}

// followAliases has a named header of a Kafka record replaced where the source has put it.
func (in *Interceptor) followAliases(batch *record.Slab, i int) {
	for name, target := range batch.Headers(i) {
		if rule := in.rules.of(name); !rule.alias || rule.treatment != replaced {
			continue
		}
		for n := range in.headers {
			if in.headers[n].name == string(target) {
				in.headers[n].treatment = replaced
			}
		}
	}
}

// mask finds the masked parts of the current event, or its problem.
func (in *Interceptor) mask(batch *record.Slab, i int) {
	in.pass(batch, i)
	if in.mayRecur() {
		in.search.hidden.startSearching()
		in.pass(batch, i)
	}
}

// pass masks every part of the current event, from its original value.
func (in *Interceptor) pass(batch *record.Slab, i int) {
	in.out, in.problem = in.out[:0], problem{}
	in.maskBody(batch, i)
	for n := range in.headers {
		in.maskHeader(&in.headers[n], batch, i)
	}
}

// mayRecur reports whether the first pass may have left a copy of a hidden value.
func (in *Interceptor) mayRecur() bool {
	hidden := &in.search.hidden
	if len(hidden.values) == 0 {
		return false
	}
	for n := range in.headers {
		if h := &in.headers[n]; h.treatment != replaced && hidden.mayRecur(h.rest, h.place == inCopy) {
			return true
		}
	}
	return in.search.repeats == allFields || hidden.mayRecur(in.body.rest, in.search.repeats != nothing)
}

// fail notes a problem. One that cannot be kept takes precedence.
func (in *Interceptor) fail(p problem) {
	if in.problem.code == "" || in.problem.keepable && !p.keepable {
		in.problem = p
	}
}

func (in *Interceptor) maskBody(batch *record.Slab, i int) {
	s, body := in.search, in.body.value
	s.reset(inValue)
	in.body.changed, in.body.rest = false, nil
	if len(body) == 0 { // it hides nothing, and may be a tombstone
		return
	}
	frame := 0
	if payload.IsFramed(body) {
		frame = payload.FrameSize
	}
	if !s.inJSON(body[frame:], 0) {
		in.maskOther(payload.Declared(batch, i))
		return
	}
	if s.unparsed && !s.fields.empty() {
		in.fail(unparsed)
	}
	if s.changesTypes() && payload.Declared(batch, i) == payload.Registry {
		in.fail(notText(payload.Registry))
	}
	in.store(&in.body, frame)
}

// maskOther masks a body that is not JSON.
func (in *Interceptor) maskOther(format payload.Format) {
	s := in.search
	if format == payload.Text && payload.IsBinary(in.body.value) {
		format = payload.Binary
	}
	s.inPlain(in.body.value, 0)
	in.store(&in.body, 0)
	searchesBody := len(s.detectors) > 0 || !s.fields.empty()
	switch {
	case format != payload.Text && (searchesBody || in.body.changed):
		in.fail(notText(format))
	case !s.fields.empty():
		in.fail(notJSON)
	}
}

func (in *Interceptor) maskHeader(h *part, batch *record.Slab, i int) {
	s := in.search
	if h.treatment == replaced {
		s.hidden.note(h.value)
		in.replaceWhole(h, named)
		return
	}
	s.reset(h.place)
	s.exact = h.key
	if s.isHiddenValue(h.value) || !s.inJSON(h.value, 0) {
		s.inPlain(h.value, 0)
	}
	maskedBefore := h.changed
	in.store(h, 0)
	format := payload.ByMagic(h.value)
	switch {
	case !h.changed:
		// The texts of other formats are plain to see, and random bytes can begin with any magic number.
		if format == payload.Compressed && len(h.value) > randomIDMax {
			in.fail(binaryHeader)
		}
	case format != payload.Text || payload.IsBinary(h.value):
		in.fail(binaryHeader)
	case h.key && in.search.replace.mac == nil: // compaction would keep one record of them all
		in.fail(keyHides)
	case h.key && s.hidden.searching && !maskedBefore && isFromTopic(batch, i):
		in.fail(keyCopies)
	}
}

// randomIDMax is the length of the longest binary id, a SHA-256.
const randomIDMax = 32

func isFromTopic(batch *record.Slab, i int) bool {
	_, ok := batch.Header(i, "offset")
	return ok
}

// store applies the edits of the search to p, whose first frame bytes were not searched.
func (in *Interceptor) store(p *part, frame int) {
	s := in.search
	p.rest = p.value
	if s.tooMany || s.hidden.overflow {
		in.fail(tooMany)
		in.replaceWhole(p, verbatim)
		return
	}
	p.changed = len(s.edits) > 0
	if !p.changed {
		return
	}
	start := len(in.out)
	in.out = append(in.out, p.value[:frame]...)
	in.out = s.apply(in.out, p.value[frame:])
	p.masked = in.out[start:]
	if !s.fields.empty() {
		start = len(in.out)
		in.out = s.appendWithoutFields(in.out, p.value[frame:])
		p.rest = in.out[start:]
	}
}

func (in *Interceptor) replaceWhole(p *part, as form) {
	start := len(in.out)
	in.out = in.search.replace.append(in.out, p.value, as)
	p.masked, p.changed = in.out[start:], true
}
