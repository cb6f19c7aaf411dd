// Package journalfilter reads the units and the priority by which a journald source, and its stand-in
// in sluice test, choose entries.
package journalfilter

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var priorityNames = []string{"emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"}

// Priorities returns the values of PRIORITY from the most severe down to lowest, which is a name or
// a number. For an empty lowest it returns nil.
func Priorities(lowest string) ([]string, error) {
	lowest = strings.ToLower(strings.TrimSpace(lowest))
	if lowest == "" {
		return nil, nil
	}
	var accepted []string
	for level, name := range priorityNames {
		number := strconv.Itoa(level)
		accepted = append(accepted, number)
		if lowest == name || lowest == number {
			return accepted, nil
		}
	}
	return nil, fmt.Errorf("is %q; want 0 to 7, or one of %s", lowest, strings.Join(priorityNames, ", "))
}

// Units are patterns for path.Match.
type Units []string

var (
	unitPattern = regexp.MustCompile(`^[\w:.@\\*?\[\]^-]{1,255}$`)
	unitType    = regexp.MustCompile(`\.(service|socket|target|device|mount|automount|swap|timer|path|slice|scope)$`)
)

// ParseUnits takes names of units, which may have wildcards and may lack ".service".
func ParseUnits(names []string) (Units, error) {
	var units Units
	for _, name := range names {
		pattern := strings.ReplaceAll(name, `\`, `\\`) // systemd writes a dash as \x2d
		if _, err := path.Match(pattern, ""); err != nil || !unitPattern.MatchString(name) {
			return nil, fmt.Errorf("has %q; want names or patterns of units, such as nginx or getty@*, separated by spaces", name)
		}
		units = append(units, pattern)
		if !unitType.MatchString(name) {
			units = append(units, pattern+".service")
		}
	}
	return units, nil
}

// Match reports whether unit is one of u.
func (u Units) Match(unit string) bool {
	return slices.ContainsFunc(u, func(pattern string) bool {
		ok, _ := path.Match(pattern, unit) // ParseUnits has checked the pattern
		return ok
	})
}
