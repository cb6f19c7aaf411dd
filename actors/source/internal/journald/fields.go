package journald

import (
	"fmt"
	"regexp"
	"strings"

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
