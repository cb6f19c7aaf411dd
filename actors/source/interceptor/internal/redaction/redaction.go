// Package redaction is the redact interceptor: it masks or hashes personal data in events.
//
// event.go decides what happens to a body and its headers. search.go walks through JSON and
// escapes down to plain text, where detect*.go find personal data, fields*.go the values of named
// fields and hidden.go their copies. encoding.go and colours.go remove what would hide a match.
// replace.go makes what takes a match's place.
package redaction

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/sluicehq/sluice/actors/source/interceptor/internal/reject"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/text/textfile"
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
