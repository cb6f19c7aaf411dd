// Package redaction is the redact interceptor: it masks or hashes personal data in events.
//
// event.go decides what happens to a body and its headers. search.go walks through JSON and
// escapes down to plain text, where detect*.go find personal data, fields*.go the values of named
// fields and hidden.go their copies. encoding.go removes what would hide a match.
// matches.go picks the matches, and makes what takes a match's place.
package redaction

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/sluicehq/sluice/actors/source/interceptor/internal/payload"
	"github.com/sluicehq/sluice/actors/source/interceptor/internal/reject"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// fieldsMax bounds the named fields of one interceptor.
const fieldsMax = 1000

// Interceptor rewrites only the matches; all other bytes of an event stay as they are.
type Interceptor struct {
	search    *search
	rules     headerRules
	onInvalid reject.Policy
	withhold  reject.Policy  // onInvalid, but it never keeps
	fieldName *regexp.Regexp // made for the first dead letter that is not JSON

	// The current event.
	body    part
	headers []part
	out     []byte
	problem problem
}

// New checks the settings and returns the interceptor. It reads the key file, if there is one.
func New(s topologies.Settings, letters reject.DeadLetters, copies Copies) (*Interceptor, error) {
	in := &Interceptor{}
	in.onInvalid, in.withhold = reject.ReadMasking(s, "onInvalid", letters)
	refuseUnknown(s)
	detectors, fields := readDetectors(s), newFieldSet(readFields(s))
	in.rules = headerRules{
		named:    lowerWords(s, "headers"),
		excepted: lowerWords(s, "exceptHeaders"),
		fields:   fields,
		copies:   copies,
		known:    map[string]headerRule{},
	}
	if len(words(s, "find"))+len(in.rules.named) == 0 && fields.empty() {
		s.Fail("type", "there is nothing to redact; set find, fields or headers")
	}
	replace, err := newReplacer(s)
	if err != nil {
		return nil, err
	}
	in.search = newSearch(detectors, fields, replace)
	return in, s.Err()
}

// refuseUnknown makes an error of what is elsewhere a warning: after a misspelt property,
// personal data would pass.
func refuseUnknown(s topologies.Settings) {
	for _, name := range s.Keys("") {
		if _, known := s.Kind().Property(name); !known {
			s.Fail(name, "redact has no such property, and would leave data unredacted; correct or remove the line")
		}
	}
}

// words returns the names in a list. It splits at commas and semicolons too, and refuses
// text that is no name, since either would silently match nothing.
func words(s topologies.Settings, property string) []string {
	list := s.String(property)
	if strings.Contains(list, "${") {
		s.Fail(property, "holds a reference that was not resolved")
	}
	names := strings.FieldsFunc(list, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(",;，；、", r) })
	if at, char := textfile.Invisible(strings.Join(names, " ")); at >= 0 {
		s.Fail(property, "has the invisible character "+char+"; retype the line")
	}
	return names
}

func lowerWords(s topologies.Settings, property string) []string {
	names := words(s, property)
	for i := range names {
		names[i] = strings.ToLower(names[i])
	}
	return names
}

func readDetectors(s topologies.Settings) (all []detector) {
	for _, name := range words(s, "find") {
		d, ok := detectors[strings.ToLower(name)]
		if !ok {
			s.Fail("find", fmt.Sprintf("%q is none of email, card, phone, ipv4 and ipv6", name))
		}
		all = append(all, d)
	}
	return all
}

func readFields(s topologies.Settings) map[string]bool {
	fields := map[string]bool{}
	for _, name := range words(s, "fields") {
		dotted, ok := dottedName(name)
		if !ok {
			s.Fail("fields", fmt.Sprintf("%q is not a field name; write it like password or user.name, which match at any depth and inside arrays", name))
		}
		fields[string(appendLower(nil, []byte(dotted)))] = true
	}
	if len(fields) > fieldsMax {
		s.Fail("fields", fmt.Sprintf("there are more than %d", fieldsMax))
	}
	return fields
}

// dottedName joins the names of a field path that has no index.
func dottedName(path string) (string, bool) {
	if !strings.ContainsAny(path, `[]*"'`) {
		return strings.TrimPrefix(path, "$."), true
	}
	steps, err := jsonscan.ParsePath(path)
	var names []string
	for _, step := range steps {
		if step.Index >= 0 || strings.ContainsAny(step.Name, `[]*"'`) {
			return "", false
		}
		names = append(names, step.Name)
	}
	return strings.Join(names, "."), err == nil
}

// Intercept implements interceptor.Interceptor.
func (in *Interceptor) Intercept(batch *record.Slab) error {
	batch.Keep(func(i int) bool { return in.event(batch, i) })
	return nil
}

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
