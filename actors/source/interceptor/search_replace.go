package interceptor

import (
	"bytes"
	"regexp"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/source/interceptor/internal/payload"
	"github.com/sluicehq/sluice/actors/source/interceptor/internal/reject"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// searchReplace replaces every match in the body. It is how Flume's users mask secrets, so it
// rejects a body in which it could miss a match, or that a replacement would corrupt.
type searchReplace struct {
	matcher   Matcher
	with      *Replacement
	charset   *Charset
	headers   *copiedHeaders // may be nil
	onInvalid reject.Policy
	onTimeout reject.Policy
	// beyondASCII says that a match may depend on characters that invalid bytes stand for.
	beyondASCII bool
	text        []byte // scratch: the body in UTF-8
	out         []byte
}

// namesNonASCII matches a pattern with such a character, its code, or a class of Unicode.
var namesNonASCII = regexp.MustCompile(`[^\x00-\x7f]|\\[upPN]|\\x[{89a-fA-F]|\(\?[a-z]*U`)

func newSearchReplace(s topologies.Settings, env Env) (Interceptor, error) {
	r := &searchReplace{beyondASCII: namesNonASCII.MatchString(s.String("searchPattern"))}
	r.onInvalid, r.onTimeout = reject.ReadMasking(s, "onInvalid", env.DeadLetters)
	var err error
	if s.String("searchPattern") == "" {
		s.Fail("searchPattern", "is missing")
		return nil, s.Err()
	}
	if r.matcher, err = CompileJava(s.String("searchPattern")); err != nil {
		s.Fail("searchPattern", err.Error())
		return nil, s.Err()
	}
	if r.with, err = ParseReplacement(s.String("replaceString"), r.matcher); err != nil {
		s.Fail("replaceString", err.Error())
		return nil, s.Err()
	}
	if r.charset, err = CharsetNamed(s.String("charset")); err != nil {
		s.Fail("charset", err.Error())
	}
	r.headers = newCopiedHeaders(r.with, r.charset, env)
	return r, s.Err()
}

func (r *searchReplace) Intercept(batch *record.Slab) error {
	batch.Keep(func(i int) bool { return recordfield.IsTombstone(batch, i) || r.event(batch, i) })
	return nil
}

// event reports whether record i stays. A rejected event is left as it came.
func (r *searchReplace) event(batch *record.Slab, i int) (keep bool) {
	body := batch.Body(i)
	checks := r.onInvalid.Action != reject.Keep
	format, frame := payload.Text, 0
	if checks && r.charset.Unit() == 1 { // else text may begin with NULs or a byte order mark
		format = payload.Declared(batch, i)
	}
	if format == payload.Registry && payload.IsFramed(body) {
		frame = payload.FrameSize
	}
	if format != payload.Text && (format != payload.Registry || !payload.IsJSON(body[frame:])) {
		return r.notText(batch, i, format)
	}
	text := body[frame:]
	if !r.charset.UTF8() {
		r.text = r.charset.Decode(r.text[:0], text)
		text = r.text
	}
	out, changed, err := r.with.Apply(append(r.out[:0], body[:frame]...), text)
	r.out = out
	// The result is judged, since a pattern may be there to remove control characters or invalid bytes.
	switch result := out[frame:]; {
	case err != nil:
		return timedOut(r.onTimeout, batch, i)
	case !checks:
	case format == payload.Registry && changed && !payload.IsJSON(result):
		return r.notText(batch, i, format)
	case payload.IsBinary(result) && payload.IsBinary(text):
		return r.notText(batch, i, payload.Binary)
	case r.isMisread(body[frame:], result, changed):
		return r.onInvalid.Apply(batch, i, "not_text", r.invalidBytes)
	}
	if !changed {
		return true
	}
	if r.headers != nil {
		r.headers.find(batch, i, text, out[frame:], r.with.changes)
		if checks && r.headers.masksKey() {
			return r.onInvalid.Apply(batch, i, "masked_key", keyIsMasked)
		}
		r.headers.store(batch, i)
	}
	r.store(batch, i, out)
	return true
}

func keyIsMasked() string {
	return "the key is a copy of masked text, and masked keys would be equal; " +
		"hash it first with redact, mode = hash and headers = key; onInvalid = keep leaves it in clear"
}

// isMisread reports whether body has bytes that are invalid in the charset, and that could have
// hidden a match or would be written back as question marks.
func (r *searchReplace) isMisread(body, result []byte, changed bool) bool {
	if r.charset.UTF8() { // invalid bytes stay as they are
		return r.beyondASCII && !utf8.Valid(result)
	}
	atRisk := changed || r.beyondASCII || r.charset.Unit() > 1
	if !atRisk || !bytes.Contains(result, []byte(string(utf8.RuneError))) {
		return false
	}
	_, valid := r.charset.DecodeWith(nil, body, "")
	return !valid
}

func (r *searchReplace) store(batch *record.Slab, i int, text []byte) {
	if !r.charset.UTF8() {
		r.text = r.charset.Encode(r.text[:0], text)
		text = r.text
	}
	if !bytes.Equal(text, batch.Body(i)) {
		batch.SetBody(i, text)
	}
}

func (r *searchReplace) notText(batch *record.Slab, i int, format payload.Format) (keep bool) {
	return r.onInvalid.Apply(batch, i, "not_text", func() string {
		return "the body is " + string(format) + ", so a replacement could miss a match or corrupt it; " +
			"decode it first, or set charset; onInvalid = keep edits it as text"
	})
}

func (r *searchReplace) invalidBytes() string {
	return "the body is not valid " + r.charset.Name() + ", so a replacement could miss a match or corrupt it; " +
		"set charset to that of the events; onInvalid = keep edits it anyway"
}
