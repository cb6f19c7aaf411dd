package topologies

import (
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/topologies/internal/redact"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Pos is a place in a file. Line and Column count from 1; 0 is unknown.
// Column counts bytes.
type Pos struct {
	File   string
	Line   int
	Column int
}

// String is "file:line:column", as far as it is known.
func (p Pos) String() string {
	switch {
	case p.Line == 0:
		return p.File
	case p.Column == 0:
		return fmt.Sprintf("%s:%d", p.File, p.Line)
	}
	return fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column)
}

// Value is the text of one property and the place it came from.
type Value struct {
	Text string
	Pos  Pos // of the value; Column 0 where it was substituted
	Key  Pos // of the key
	// Secret is true for what came out of a file: no message may show it.
	Secret bool
}

// Shown is the text as a message may show it.
func (v Value) Shown() string { return redact.Paths(v.withoutSecrets()) }

func (v Value) withoutSecrets() string {
	if v.Secret {
		return "***"
	}
	return redact.Text(v.Text)
}

// Settings are the properties of one component, with the defaults of its kind.
// The getters read a property's text as the type wanted and fall back to the
// default in the kind's table. A text that cannot be read is kept for Err, so
// that a constructor reads all it needs and checks once at the end.
type Settings struct {
	kind   *kinds.Kind
	name   string // "source r1", for errors
	values map[string]Value
	failed *[]*Failure
	policy ReadPolicy // may be nil
	compat bool       // the defaults are Flume's
}

// Failure is a property that cannot be used.
type Failure struct {
	Of, Property string // "source r1", "batchSize"
	Value        Value  // as it stands in the file; its Pos is unknown where there is none
	Why          string
	// Missing says that the property has to be there and is not, which validation
	// tells of every file.
	Missing bool
}

// Error says it in a line, with the place where there is one.
func (f *Failure) Error() string {
	place := ""
	if f.Value.Pos.Line != 0 {
		place = f.Value.Pos.String() + ": "
	}
	return fmt.Sprintf("%s%s: %s: %s", place, f.Of, f.Property, f.Why)
}

// NewSettings are values of a component called name ("source a1.r1") of kind.
// kind may be nil: then there are no defaults.
func NewSettings(kind *kinds.Kind, name string, values map[string]Value) Settings {
	return Settings{kind: kind, name: name, values: markSecrets(kind, values), failed: new([]*Failure)}
}

// markSecrets returns values with those marked that kind declares secret. It copies them if it must.
func markSecrets(kind *kinds.Kind, values map[string]Value) map[string]Value {
	if kind == nil || !slices.ContainsFunc(kind.Properties, func(p kinds.Property) bool { return p.Secret }) {
		return values
	}
	marked := maps.Clone(values)
	for name, v := range values {
		if p, ok := kind.Property(name); ok && p.Secret {
			v.Secret = true
			marked[name] = v
		}
	}
	return marked
}

// SettingsOf is NewSettings for tests and for code that has no file: texts
// without places, of the kind that typ names.
func SettingsOf(c kinds.Category, typ string, texts map[string]string) Settings {
	kind, _ := kinds.Lookup(c, typ)
	return NewSettings(kind, string(c)+" "+typ, valuesOf(texts))
}

// CustomSettings is SettingsOf for a kind that is not built in.
func CustomSettings(kind kinds.Kind, texts map[string]string) Settings {
	return NewSettings(&kind, string(kind.Category)+" "+kind.Name, valuesOf(texts))
}

func valuesOf(texts map[string]string) map[string]Value {
	values := map[string]Value{}
	for k, v := range texts {
		values[k] = Value{Text: v}
	}
	return values
}

// Kind is the kind the settings belong to; nil when unknown.
func (s Settings) Kind() *kinds.Kind { return s.kind }

// Name says whose settings these are, for messages: "source a1.r1".
func (s Settings) Name() string { return s.name }

// Err is the first text that could not be read, as an error with its place.
func (s Settings) Err() error {
	if len(*s.failed) == 0 {
		return nil
	}
	return (*s.failed)[0]
}

// Failures are all of them, in the order in which they were found.
func (s Settings) Failures() []*Failure { return *s.failed }

// Afresh are the same settings, of which nothing has failed yet.
func (s Settings) Afresh() Settings {
	s.failed = new([]*Failure)
	return s
}

// With returns a copy of s in which a property has another value.
func (s Settings) With(name string, v Value) Settings {
	values := s.Values()
	values[name] = v
	s.values = values
	return s
}

// WithValues returns s with these properties in place of its own, of which nothing has failed yet.
func (s Settings) WithValues(values map[string]Value) Settings {
	s.values = markSecrets(s.kind, values)
	return s.Afresh()
}

// WithCompat returns s with Flume's defaults, also the unsafe ones, if compat is true. Its parts inherit them.
func (s Settings) WithCompat(compat bool) Settings {
	s.compat = compat
	return s
}

// ReadPolicy limits the local files that events can make a component read.
type ReadPolicy interface {
	CheckRead(path string) error
}

// WithReadPolicy returns s with a policy for CheckRead, which its parts inherit.
func (s Settings) WithReadPolicy(p ReadPolicy) Settings {
	s.policy = p
	return s
}

// CheckRead must pass before a component opens a path that it has from an event, and not from a property.
func (s Settings) CheckRead(path string) error {
	if s.policy == nil {
		return nil
	}
	return s.policy.CheckRead(path)
}

// Has says whether the property stands in the file.
func (s Settings) Has(name string) bool { _, ok := s.values[name]; return ok }

// Value is the property as it stands in the file.
func (s Settings) Value(name string) (Value, bool) {
	v, ok := s.values[name]
	return v, ok
}

// Values are all properties as they stand in the file, by name. The map is a
// copy.
func (s Settings) Values() map[string]Value {
	values := map[string]Value{}
	maps.Copy(values, s.values)
	return values
}

// String is the property's text, or that of an old name of it, or its default.
func (s Settings) String(name string) string {
	if written := s.Written(name); written != "" {
		return s.values[written].Text
	}
	if p := s.property(name); p != nil {
		return p.DefaultFor(s.compat)
	}
	return ""
}

// Written is the name under which the property stands in the file, its own or an
// old one; "" where it does not.
func (s Settings) Written(name string) string {
	if s.Has(name) {
		return name
	}
	if p := s.property(name); p != nil {
		for _, old := range p.Old {
			if s.Has(old) {
				return old
			}
		}
	}
	return ""
}

// Bool is true for "true" in any case, as in Flume.
func (s Settings) Bool(name string) bool {
	return strings.EqualFold(strings.TrimSpace(s.String(name)), "true")
}

// Int is the property as a number.
func (s Settings) Int(name string) int { return int(s.Int64(name)) }

// Int64 is the property as a number; 0 and an error in Err when it is none.
func (s Settings) Int64(name string) int64 {
	text := strings.TrimSpace(s.String(name))
	if text == "" {
		return 0
	}
	n, err := strconv.ParseInt(text, 10, 64)
	p := s.property(name)
	why := ""
	switch {
	case err != nil:
		n, why = 0, fmt.Sprintf("%q is not a whole number", s.shown(name, text))
	case p != nil && (p.Min != 0 || p.Max != 0) && (n < p.Min || n > p.Max):
		why = fmt.Sprintf("%d is out of range: %d to %d", n, p.Min, p.Max)
	}
	if why != "" && p != nil && p.Lenient {
		n, _ = strconv.ParseInt(p.DefaultFor(s.compat), 10, 64) // as Flume does
		return n
	}
	if why != "" {
		s.Fail(name, why)
	}
	return n
}

// shown is text as a message may show it.
func (s Settings) shown(name, text string) string {
	if s.values[name].Secret {
		return "***"
	}
	return text
}

// property is the entry of the kind's table for name, or nil.
func (s Settings) property(name string) *kinds.Property {
	if s.kind == nil {
		return nil
	}
	p, _ := s.kind.Property(name)
	return p
}

// Float is the property as a decimal number.
func (s Settings) Float(name string) float64 {
	text := strings.TrimSpace(s.String(name))
	if text == "" {
		return 0
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil {
		s.Fail(name, fmt.Sprintf("%q is not a number", s.shown(name, text)))
	}
	return f
}

// Duration is the property as a time, in the unit of its table (ms unless the
// table says s).
func (s Settings) Duration(name string) time.Duration {
	unit := time.Millisecond
	if p := s.property(name); p != nil && p.Unit == "s" {
		unit = time.Second
	}
	n := s.Int64(name)
	if n > int64(math.MaxInt64/unit) {
		return math.MaxInt64
	}
	return time.Duration(n) * unit
}

// Path is the property with "~/" at its beginning replaced by the user's home
// directory.
func (s Settings) Path(name string) string {
	text := strings.TrimSpace(s.String(name))
	if rest, ok := strings.CutPrefix(text, "~/"); ok {
		if home, err := os.UserHomeDir(); err == nil {
			return filepath.Join(home, rest)
		}
	}
	return text
}

// List is the property split at white space.
func (s Settings) List(name string) []string { return strings.Fields(s.String(name)) }

// Sub are the settings below prefix, for a part of kind ("serializer." of a
// sink, "interceptors.i1." of a source). A nil kind means no defaults.
func (s Settings) Sub(prefix string, kind *kinds.Kind) Settings {
	values := map[string]Value{}
	for k, v := range s.values {
		if rest, ok := strings.CutPrefix(k, prefix); ok {
			values[rest] = v
		}
	}
	name := strings.TrimSpace(s.name + " " + strings.TrimSuffix(prefix, "."))
	return Settings{kind: kind, name: name, values: values, failed: s.failed, policy: s.policy, compat: s.compat}
}

// Keys are the names of all properties in the file that begin with prefix,
// without it, sorted.
func (s Settings) Keys(prefix string) []string {
	var keys []string
	for k := range s.values {
		if rest, ok := strings.CutPrefix(k, prefix); ok {
			keys = append(keys, rest)
		}
	}
	slices.Sort(keys)
	return keys
}

// Fail notes that a property cannot be used, for Err.
func (s Settings) Fail(name, why string) {
	for _, f := range *s.failed {
		if f.Of == s.name && f.Property == name && f.Why == why {
			return
		}
	}
	v, p := s.values[name], s.property(name)
	missing := p != nil && p.Required && strings.TrimSpace(v.Text) == ""
	*s.failed = append(*s.failed, &Failure{s.name, name, v, why, missing})
}
