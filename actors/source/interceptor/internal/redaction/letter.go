package redaction

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/actors/source/interceptor/internal/payload"
	"github.com/sluicehq/sluice/persistence/deadletter"
)

// RedactLetter redacts a dead letter that has not passed the interceptor. It rejects nothing:
// where it cannot tell what to hide, it hides more. An event that masking would corrupt, or rob of
// its key, stays as it is for a redrive; listings withhold it.
func (in *Interceptor) RedactLetter(l *deadletter.Letter) {
	in.search.replace.marking = true
	defer func() { in.search.replace.marking = false }()
	batch := deadletter.Batch([]deadletter.Letter{*l})
	defer batch.Release()
	in.load(batch, 0)
	isText := payload.Declared(batch, 0) == payload.Text && (!payload.IsBinary(l.Body) || bytes.HasPrefix(l.Body, []byte(`{"`)))
	if isText && !payload.IsJSON(l.Body) {
		in.body.value = in.hideFields(l.Body)
	}
	in.mask(batch, 0)
	intact := in.problem.code != "" && (!in.problem.keepable || !isText)
	changed := !intact && in.storeInLetter(l)
	switch {
	case ownReasons[l.Code]:
	case intact || changed && (!in.search.fields.empty() || len(in.rules.named) > 0): // such a value cannot be recognised in a sentence
		l.Reason = "the reason is withheld, since it may quote a redacted value"
	default:
		in.search.reset(inValue)
		in.search.inPlain([]byte(l.Reason), 0)
		l.Reason = string(in.search.apply(nil, []byte(l.Reason)))
	}
}

// ownReasons are the codes whose reasons quote nothing of the event.
var ownReasons = map[string]bool{
	"invalid_json": true, "missing_field": true, "invalid_time": true, "too_many_matches": true,
	"unparsed_line": true, "not_text": true, "masked_key": true, "regex_timeout": true,
}

// storeInLetter copies the masked event to l.
func (in *Interceptor) storeInLetter(l *deadletter.Letter) (changed bool) {
	body := in.body.value
	if in.body.changed {
		body = in.body.masked
	}
	changed = !bytes.Equal(body, l.Body)
	l.Body = bytes.Clone(body)
	for _, h := range in.headers {
		if h.changed {
			l.SetHeader(h.name, h.masked)
			changed = true
		}
	}
	return changed
}

// simpleValue matches what follows a field's name if the end of its value is certain: a whole
// string, or a number or word.
var simpleValue = regexp.MustCompile(`^["']?\s*[:=]\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([\w.+-]+))\s*(?:[,}]|$)`)

// valueStart matches what lies between a field's name and any other value.
var valueStart = regexp.MustCompile(`^[\\"']*\s*[:=>]?\s*[\\"']*`)

// hideFields replaces what follows the name of a field in text that is not JSON: a simple
// value, or else all the rest.
func (in *Interceptor) hideFields(text []byte) (out []byte) {
	if in.search.fields.empty() {
		return text
	}
	if in.fieldName == nil {
		var names []string
		for leaf := range in.search.fields.leaves {
			names = append(names, regexp.QuoteMeta(leaf))
		}
		in.fieldName = regexp.MustCompile(`(?i)(?:^|[^\pL\pN_])(` + strings.ToValidUTF8(strings.Join(names, "|"), ".") + `)(?:[^\pL\pN_]|$)`)
	}
	for len(text) > 0 {
		name := in.fieldName.FindSubmatchIndex(text)
		if name == nil {
			break
		}
		out, text = append(out, text[:name[3]]...), text[name[3]:]
		start, end := len(valueStart.Find(text)), len(text)
		for groups := simpleValue.FindSubmatchIndex(text); len(groups) > 0; groups = groups[2:] {
			if groups[0] >= 0 { // the last is the value
				start, end = groups[0], groups[1]
			}
		}
		if out = append(out, text[:start]...); start < end {
			in.search.hidden.note(text[start:end])
			out = in.search.replace.append(out, text[start:end], named)
		}
		text = text[end:]
	}
	return append(out, text...)
}
