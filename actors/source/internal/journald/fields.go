package journald

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/pipeline/journalfilter"
	"github.com/sluicehq/sluice/topologies"
)

// The fields that the source itself looks at.
const (
	fieldCursor     = "__CURSOR"
	fieldMessage    = "MESSAGE"
	fieldPriority   = "PRIORITY"
	fieldPID        = "_PID"
	fieldUID        = "_UID"
	fieldOwnUnit    = "_SYSTEMD_UNIT"
	fieldSlice      = "_SYSTEMD_SLICE"
	fieldUnit       = "UNIT"
	fieldObjectUnit = "OBJECT_SYSTEMD_UNIT"
	fieldCrashUnit  = "COREDUMP_UNIT"
)

// knownNamesMax bounds each cache of names, since any program may invent fields and units.
const knownNamesMax = 4096

var fieldName = regexp.MustCompile(`^[A-Z_][A-Z0-9_]{0,63}$`)

// field is what the source does with the fields of one name.
type field struct {
	name   string
	header bool
}

// fieldSet holds the fields that are kept of an entry.
type fieldSet struct {
	byName map[string]field
	all    bool // any other field is a header too
}

func newFieldSet(settings topologies.Settings) *fieldSet {
	s := &fieldSet{byName: map[string]field{}}
	for _, name := range settings.List("fields") {
		switch {
		case name == "*":
			s.all = true
		case fieldName.MatchString(name):
			s.byName[name] = field{name: name, header: true}
		default:
			settings.Fail("fields", fmt.Sprintf("has %q; want * or names of capitals, digits and underscores, such as _SYSTEMD_UNIT, separated by spaces", name))
		}
	}
	for _, name := range []string{fieldMessage, fieldPriority, fieldPID, fieldUID, fieldOwnUnit, fieldSlice, fieldUnit, fieldObjectUnit, fieldCrashUnit} {
		if _, listed := s.byName[name]; !listed {
			s.byName[name] = field{name: name, header: s.all && name != fieldMessage}
		}
	}
	return s
}

// lookup returns false for a field that is not kept.
func (s *fieldSet) lookup(name []byte) (field, bool) {
	f, known := s.byName[string(name)]
	if known || !s.all || strings.HasPrefix(string(name), "__") {
		return f, known
	}
	f = field{name: string(name), header: true}
	if len(s.byName) < knownNamesMax {
		s.byName[f.name] = f
	}
	return f, true
}

// filter chooses entries as journalctl's --unit and --priority do.
type filter struct {
	units, excluded *unitSet // nil: not set
	// priorities are the accepted values of PRIORITY; nil accepts any entry.
	priorities []string
}

func newFilter(settings topologies.Settings) filter {
	priorities, err := journalfilter.Priorities(settings.String("priority"))
	if err != nil {
		settings.Fail("priority", err.Error())
	}
	return filter{units: newUnitSet(settings, "units"), excluded: newUnitSet(settings, "excludeUnits"), priorities: priorities}
}

func (f *filter) accepts(e *entry) bool {
	switch {
	case f.priorities != nil && !slices.ContainsFunc(f.priorities, func(p string) bool { return e.has(fieldPriority, p) }):
		return false
	case f.excluded != nil && f.excluded.covers(e):
		return false
	default:
		return f.units == nil || f.units.covers(e)
	}
}

// unitSet is a list of units, which may have wildcards.
type unitSet struct {
	units journalfilter.Units
	known map[string]bool // whether a name matches
}

// newUnitSet returns nil if the property lists nothing.
func newUnitSet(settings topologies.Settings, property string) *unitSet {
	units, err := journalfilter.ParseUnits(settings.List(property))
	if err != nil {
		settings.Fail(property, err.Error())
	}
	if units == nil {
		return nil
	}
	return &unitSet{units: units, known: map[string]bool{}}
}

// covers reports whether e is from one of the units, or about one. Any program can write
// the fields without an underscore, so those count only if systemd or root wrote them.
func (s *unitSet) covers(e *entry) bool {
	return slices.ContainsFunc(e.values, func(v value) bool {
		switch v.name {
		case fieldOwnUnit, fieldSlice:
			return s.matches(e.bytes(v))
		case fieldUnit:
			return e.has(fieldPID, "1") && s.matches(e.bytes(v))
		case fieldObjectUnit, fieldCrashUnit:
			return e.has(fieldUID, "0") && s.matches(e.bytes(v))
		}
		return false
	})
}

func (s *unitSet) matches(unit []byte) bool {
	if matches, ok := s.known[string(unit)]; ok {
		return matches
	}
	name := string(unit)
	matches := s.units.Match(name)
	if len(s.known) == knownNamesMax {
		clear(s.known)
	}
	s.known[name] = matches
	return matches
}
