package journald

import (
	"slices"

	"github.com/sluicehq/sluice/internal/pipeline/journalfilter"
	"github.com/sluicehq/sluice/topologies"
)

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
