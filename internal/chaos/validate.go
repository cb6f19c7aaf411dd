package chaos

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
)

// FieldError is a mistake in one field of a fault.
type FieldError struct {
	Field   string // its name in JSON
	Problem string
}

func (e FieldError) Error() string { return e.Field + ": " + e.Problem }

// Validate joins the fault's Mistakes into one error.
func (f Fault) Validate() error {
	var all []error
	for _, m := range f.Mistakes() {
		all = append(all, m)
	}
	return errors.Join(all...)
}

// Mistakes lists what is wrong with f once its defaults are filled in. Whether its nodes
// and its actor exist is checked when it is injected.
func (f Fault) Mistakes() []FieldError {
	if !slices.Contains(Kinds(), f.Kind) {
		return []FieldError{{"kind", fmt.Sprintf("unknown fault %.40q; use one of %v", f.Kind, Kinds())}}
	}
	f = f.WithDefaults()
	var m mistakes
	m.checkFields(f)
	if !f.Kind.Instant() {
		m.checkRange("for", f.For, MinFor, MaxFor)
	}
	if f.Kind == CorruptRecord {
		m.checkRecord(f.Record)
	}
	m.checkRange("delay", f.Delay, 0, MaxDelay)
	m.checkRange("jitter", f.Jitter, 0, MaxDelay)
	m.checkRange("offset", f.Offset, -MaxOffset, MaxOffset)
	if !(f.Percent >= 0 && f.Percent <= 100) { // also NaN
		m.add("percent", "%g is out of range; use more than 0 and at most 100", f.Percent)
	}
	m.checkNodes("nodes", f.Nodes)
	m.checkNodes("from", f.From)
	m.checkNodes("groups", slices.Concat(f.Groups...))
	switch {
	case f.Kind.TargetsActor() && !isName(f.Actor):
		m.add("actor", "%s needs an actor's path of at most %d bytes, such as agent/a1/sink/k1; sluice actor tree lists them", f.Kind, MaxName)
	case f.Disk != "" && !isName(f.Disk):
		m.add("disk", "%.40q is not a directory of at most %d bytes; sluice disk list names them", f.Disk, MaxName)
	case f.Kind == ShiftClock && f.Offset == 0:
		m.add("offset", "shift-clock needs an offset, such as 1h or -30s")
	case f.Kind == Partition && len(f.Groups) == 0:
		m.add("groups", "partition needs at least one group of nodes")
	case slices.ContainsFunc(f.Groups, func(g []string) bool { return len(g) == 0 }):
		m.add("groups", "a group is empty; name at least one node in each")
	}
	return m
}

type mistakes []FieldError

func (m *mistakes) add(field, format string, args ...any) {
	*m = append(*m, FieldError{field, fmt.Sprintf(format, args...)})
}

// checkFields refuses fields that the kind would silently ignore.
func (m *mistakes) checkFields(f Fault) {
	for _, field := range []struct {
		name         string
		set, applies bool
	}{
		{"for", f.For != 0, !f.Kind.Instant()},
		{"record", f.Record != nil, f.Kind == CorruptRecord},
		{"acceptLoss", f.AcceptLoss, f.Kind == CorruptRecord},
		{"nodes", len(f.Nodes) > 0, f.Kind != Partition},
		{"actor", f.Actor != "", f.Kind.TargetsActor()},
		{"groups", len(f.Groups) > 0, f.Kind == Partition},
		{"oneWay", f.OneWay, f.Kind == Partition},
		{"from", len(f.From) > 0, f.Kind == Delay || f.Kind == Drop},
		{"delay", f.Delay != 0, f.Kind == Delay || f.Kind == SlowDisk},
		{"disk", f.Disk != "", f.Kind == SlowDisk || f.Kind == StallDisk},
		{"jitter", f.Jitter != 0, f.Kind == Delay},
		{"percent", f.Percent != 0, f.Kind == Drop || f.Kind == FailSink},
		{"offset", f.Offset != 0, f.Kind == ShiftClock},
	} {
		if field.set && !field.applies {
			m.add(field.name, "does not apply to %s; remove it", f.Kind)
		}
	}
}

func (m *mistakes) checkRecord(r *Record) {
	switch {
	case r == nil || !isName(r.Topic):
		m.add("topic", "corrupt-record needs the topic of a record")
	case r.Partition < 0:
		m.add("partition", "%d is out of range; use 0 or more", r.Partition)
	case r.Offset != nil && *r.Offset < 0:
		m.add("offset", "%d is out of range; use 0 or more, or leave it out for the newest record", *r.Offset)
	}
}

func (m *mistakes) checkRange(field string, d Duration, least, most time.Duration) {
	if d < Duration(least) || d > Duration(most) {
		m.add(field, "%v is out of range; use %v to %v", d, Duration(least), Duration(most))
	}
}

func (m *mistakes) checkNodes(field string, names []string) {
	if len(names) > MaxNodes {
		m.add(field, "%d nodes are too many; name at most %d", len(names), MaxNodes)
		return
	}
	for i, name := range names {
		switch {
		case !isName(name):
			m.add(field, "%.40q is not a node's name; sluice cluster status lists them", name)
		case slices.Contains(names[:i], name):
			m.add(field, "node %s is named twice", name)
		}
	}
}

func isName(s string) bool {
	return s != "" && len(s) <= MaxName && !strings.ContainsFunc(s, unicode.IsControl)
}
