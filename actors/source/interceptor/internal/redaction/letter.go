package redaction

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/persistence/deadletter"
)

// RedactLetter redacts a dead letter that has not passed the interceptor. It rejects nothing:
// where it cannot tell what to hide, it hides more.
func (in *Interceptor) RedactLetter(l *deadletter.Letter) {
	in.search.replace.marking = true
	defer func() { in.search.replace.marking = false }()
	body := in.redactAny(l.Body)
	changed := !bytes.Equal(body, l.Body)
	l.Body = body
	for _, name := range in.headers {
		if _, ok := l.Headers[name]; ok {
			l.SetHeader(name, in.search.replace.append(nil, l.Header(name), named))
			changed = true
		}
	}
	switch {
	case ownReasons[l.Code]:
	case changed && len(in.search.fields)+len(in.headers) > 0: // such a value cannot be recognised in a sentence
		l.Reason = "the reason is withheld, since it may quote a redacted value"
	default:
		l.Reason = string(in.redactAny([]byte(l.Reason)))
	}
}

// ownReasons are the codes whose reasons quote nothing of the event.
var ownReasons = map[string]bool{"invalid_json": true, "missing_field": true, "invalid_time": true, "too_many_matches": true}

func (in *Interceptor) redactAny(text []byte) []byte {
	s := in.search
	if s.reset(); !s.inJSON(text, 0) {
		text = in.hideFields(text)
		s.inText(text, 0)
	}
	if s.tooMany {
		return s.replace.append(nil, text, verbatim)
	}
	return s.apply(nil, text)
}

// simpleValue matches what follows a field's name if the end of its value is certain: a whole
// string, or a number or word.
var simpleValue = regexp.MustCompile(`^["']?\s*[:=]\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([\w.+-]+))\s*(?:[,}]|$)`)

// valueStart matches what lies between a field's name and any other value.
var valueStart = regexp.MustCompile(`^[\\"']*\s*[:=>]?\s*[\\"']*`)

// hideFields replaces what follows the name of a field in text that is not JSON: a simple
// value, or else all the rest.
func (in *Interceptor) hideFields(text []byte) (out []byte) {
	if len(in.search.fields) == 0 {
		return text
	}
	if in.fieldName == nil {
		var names []string
		for path := range in.search.fields {
			names = append(names, regexp.QuoteMeta(path[strings.LastIndexByte(path, '.')+1:]))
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
			out = in.search.replace.append(out, text[start:end], named)
		}
		text = text[end:]
	}
	return append(out, text...)
}
