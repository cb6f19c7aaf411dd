package lineparse

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/topologies"
)

// formats has, for each value of the property format, its constructor and those of the properties
// in ownProperties that it reads. A constructor reports a failure through the settings.
var formats = map[string]struct {
	build func(*config) format
	reads string
}{
	"nginx":        {newNginx, "pattern"},
	"apache":       {newApache, "pattern"},
	"nginx-error":  {presetOf(nginxError), ""},
	"apache-error": {presetOf(apacheError), ""},
	"spring":       {newSpring, ""},
	"regex":        {newRegex, "pattern"},
	"grok":         {newGrok, "pattern definitions."},
	"logfmt":       {newLogfmt, ""},
	"json":         {newJSONLines, ""},
	"csv":          {newCSV, "columns delimiter header hasHeader decimalMark"},
}

// ownProperties are the prefixes of the properties that only some formats read.
var ownProperties = []string{"pattern", "definitions.", "columns", "delimiter", "header", "hasHeader", "decimalMark"}

// timeNames are the fields that hold the event's time, unless time.field names another.
var timeNames = []string{"time", "timestamp", "@timestamp", "ts"}

// config is the settings that all formats share.
type config struct {
	topologies.Settings
	env       Env
	types     map[string]typeSetting // by the field's dotted name
	timeField string
	zone      *time.Location
	// stated reads time.format, and is nil without it.
	stated *eventtime.Reader
}

// typeSetting is one of the properties types.*.
type typeSetting struct {
	property string
	typ      valueType
}

func newFormat(s topologies.Settings, env Env) format {
	name := strings.ToLower(strings.TrimSpace(s.String("format")))
	entry, ok := formats[name]
	if !ok {
		s.Fail("format", "choose nginx, apache, nginx-error, apache-error, spring, logfmt, json, csv, regex or grok")
		return nil
	}
	for _, prefix := range ownProperties {
		if keys := s.Keys(prefix); len(keys) > 0 && !strings.Contains(entry.reads, prefix) {
			s.Fail(prefix+keys[0], fmt.Sprintf("format %s does not use it; remove it, or choose another format", name))
		}
	}
	if len(s.String("pattern")) > patternMax {
		s.Fail("pattern", fmt.Sprintf("the pattern is longer than %d KiB; shorten it", patternMax>>10))
		return nil
	}
	c := &config{Settings: s, env: env, types: map[string]typeSetting{}}
	c.readTypes()
	if !c.readTime() {
		return nil
	}
	return entry.build(c)
}

func (c *config) readTypes() {
	for _, key := range c.Keys("types.") {
		property := "types." + key
		typ, err := typeNamed(strings.TrimSpace(c.String(property)))
		if err != nil {
			c.Fail(property, err.Error())
		}
		c.types[c.fieldName(property, key)] = typeSetting{property, typ}
	}
}

func (c *config) readTime() (ok bool) {
	zone, err := eventtime.Zone(strings.TrimSpace(c.String("timeZone")))
	if err != nil {
		c.Fail("timeZone", err.Error())
		return false
	}
	c.zone = zone
	if c.Has("time.field") {
		c.timeField = c.fieldName("time.field", c.String("time.field"))
	}
	if name := strings.TrimSpace(c.String("time.format")); !strings.EqualFold(name, "auto") {
		if c.stated, err = c.newClock(name); err != nil {
			c.Fail("time.format", err.Error())
		}
	}
	return err == nil
}

func (c *config) newClock(format string) (*eventtime.Reader, error) {
	r, err := eventtime.NewReader(format, c.zone)
	return &r, err
}

// fieldName is the dotted name of the field at path.
func (c *config) fieldName(property, path string) string {
	steps, err := jsonscan.ParsePath(path)
	if err != nil {
		c.Fail(property, err.Error())
	}
	names := make([]string, len(steps))
	for i, step := range steps {
		if step.Index >= 0 {
			c.Fail(property, "a parsed line has no arrays; name a field, such as status or source.port")
		}
		names[i] = step.Name
	}
	return strings.Join(names, ".")
}

// namedFields returns, for a format whose lines name their own fields, those that have a type in
// the settings or may hold the event's time.
func (c *config) namedFields() map[string]*field {
	known := map[string]*field{}
	for name, setting := range c.types {
		known[name] = &field{name: name, typ: setting.typ, declared: true}
	}
	names := timeNames
	if c.timeField != "" {
		names = []string{c.timeField}
	}
	for _, name := range names {
		if known[name] == nil {
			known[name] = &field{name: name, typ: typeAuto}
		}
		known[name].isEventTime = name == c.timeField || c.namesTime(name)
	}
	for _, f := range known {
		c.setClock(f)
	}
	return known
}

// apply gives the fields of a format's layouts the types and the time that the settings state.
func (c *config) apply(layouts ...*layout) {
	for _, l := range layouts {
		c.assign(l)
		c.checkTime(l)
	}
	c.checkNames(layouts...)
}

// assign is apply without the checks.
func (c *config) assign(l *layout) {
	for _, f := range l.fields {
		if setting, ok := c.types[f.name]; ok {
			f.typ, f.verbatim = setting.typ, setting.typ == typeString
			f.declared = true
		}
	}
	eventTime := c.eventTimeOf(l)
	for _, f := range l.fields {
		f.isEventTime = f.name == eventTime
		c.setClock(f)
	}
}

func (c *config) checkTime(l *layout) {
	if c.eventTimeOf(l) == "" && c.stated != nil && !slices.ContainsFunc(l.fields, isTime) {
		c.Fail("time.format", "no field is known to hold a time; name one in time.field")
	}
}

// checkNames fails for settings that name a field which none of layouts has.
func (c *config) checkNames(layouts ...*layout) {
	var names []string
	for _, l := range layouts {
		for _, f := range l.fields {
			if !slices.Contains(names, f.name) {
				names = append(names, f.name)
			}
		}
	}
	unknown := func(property, name string) {
		if !slices.Contains(names, name) {
			c.Fail(property, fmt.Sprintf("there is no field %q; the fields are %s", name, strings.Join(names, ", ")))
		}
	}
	for _, key := range c.Keys("types.") {
		unknown("types."+key, c.fieldName("types."+key, key))
	}
	if c.timeField != "" {
		unknown("time.field", c.timeField)
	}
}

func isTime(f *field) bool { return f.typ == typeTime }

// eventTimeOf is the name of the field that has the event's time, or empty.
func (c *config) eventTimeOf(l *layout) string {
	if c.timeField != "" {
		return c.timeField
	}
	both := func(f *field) bool { return isTime(f) && c.namesTime(f.name) }
	named := func(f *field) bool { return c.namesTime(f.name) }
	for _, fits := range []func(*field) bool{both, isTime, named} {
		if i := slices.IndexFunc(l.fields, fits); i >= 0 {
			return l.fields[i].name
		}
	}
	return ""
}

// namesTime reports whether name is one of timeNames, and not given another type.
func (c *config) namesTime(name string) bool {
	setting, typed := c.types[name]
	return slices.Contains(timeNames, strings.ToLower(name)) && (!typed || setting.typ == typeTime)
}

// setClock lets time.format read the event's time and the fields that types.* makes times.
// Other times are in a form that their pattern or variable tells.
func (c *config) setClock(f *field) {
	switch {
	case !f.isEventTime && !isTime(f):
		f.clock = nil
	case c.stated != nil && (f.isEventTime || c.types[f.name].typ == typeTime):
		f.clock = c.stated
	case f.clock != nil:
	case f.name == c.timeField || c.types[f.name].typ == typeTime:
		f.clock = new(eventtime.Auto(c.zone))
	default:
		f.clock = new(eventtime.Recent(c.zone))
	}
}

// refusePattern records why a pattern cannot be used. The reason may quote it.
func (c *config) refusePattern(property string, reason error) format {
	if v, _ := c.Value(property); v.Secret {
		c.Fail(property, "the pattern is not valid")
		return nil
	}
	c.Fail(property, reason.Error())
	return nil
}
