package eventtime

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// Zone returns the zone called name: a name such as Asia/Shanghai, or an offset such as +08:00
// or GMT+8. The empty name is the local zone.
func Zone(name string) (*time.Location, error) {
	if name == "" {
		return time.Local, nil
	}
	if seconds, ok := parseNamedOffset(name); ok {
		return time.FixedZone(name, seconds), nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, fmt.Errorf("unknown time zone %q; write it like Asia/Shanghai, UTC or +08:00", name)
	}
	return zone, nil
}

// parseNamedOffset reads what parseOffset does, also after GMT or UTC, and with one digit for the hours.
func parseNamedOffset(name string) (int, bool) {
	offset := strings.TrimPrefix(strings.TrimPrefix(name, "GMT"), "UTC")
	if len(offset) == 2 || len(offset) > 2 && offset[2] == ':' {
		offset = offset[:1] + "0" + offset[1:]
	}
	return parseOffset(offset)
}

const (
	hour = 3600 // seconds
	// abbreviationMax is the length of the longest abbreviation.
	abbreviationMax = 5
)

// unambiguous has the offsets of the abbreviations that mean the same wherever they are written.
// Those that the zone database lacks are what Java writes.
var unambiguous = map[string]int{
	"UTC": 0, "UT": 0, "GMT": 0,
	"WET": 0, "WEST": hour, "CET": hour, "CEST": 2 * hour, "MET": hour, "MEST": 2 * hour, "MEZ": hour, "MESZ": 2 * hour,
	"EET": 2 * hour, "EEST": 3 * hour, "TRT": 3 * hour, "IDT": 3 * hour,
	"WAT": hour, "CAT": 2 * hour, "SAST": 2 * hour, "EAT": 3 * hour,
	"PKT": 5 * hour, "NPT": 5.75 * hour, "ICT": 7 * hour, "WIB": 7 * hour, "WITA": 8 * hour, "WIT": 9 * hour,
	"HKT": 8 * hour, "SGT": 8 * hour, "MYT": 8 * hour, "PHT": 8 * hour, "JST": 9 * hour, "KST": 9 * hour,
	"AWST": 8 * hour, "ACST": 9.5 * hour, "ACDT": 10.5 * hour, "AEST": 10 * hour, "AEDT": 11 * hour, "NZST": 12 * hour, "NZDT": 13 * hour,
	"NST": -3.5 * hour, "NDT": -2.5 * hour, "ADT": -3 * hour, "EST": -5 * hour, "EDT": -4 * hour, "MST": -7 * hour, "MDT": -6 * hour,
	"PDT": -7 * hour, "AKST": -9 * hour, "AKDT": -8 * hour, "HST": -10 * hour, "HDT": -9 * hour,
	"BRT": -3 * hour, "BRST": -2 * hour, "ART": -3 * hour, "UYT": -3 * hour, "CLT": -4 * hour, "CLST": -3 * hour,
	"BOT": -4 * hour, "COT": -5 * hour, "PET": -5 * hour,
}

// ambiguous has the usual meanings of the other abbreviations. One counts if the stated zone has
// that offset, as +08:00 has for CST.
var ambiguous = map[string][]int{
	"AST": {-4 * hour, 3 * hour}, "BST": {hour, 6 * hour}, "CDT": {-5 * hour}, "CST": {-6 * hour, 8 * hour},
	"GST": {4 * hour}, "IST": {5.5 * hour}, "PST": {-8 * hour},
}

// offsetNamed returns the seconds east that an offset or an abbreviation stands for when the
// clocks show clock. The meaning that it has in zone comes first.
func offsetNamed(name string, clock time.Time, zone *time.Location) (int, bool) {
	if offset, ok := parseNamedOffset(name); ok || len(name) > abbreviationMax {
		return offset, ok
	}
	if offset, ok := offsetIn(zone, name, clock); ok {
		return offset, true
	}
	name = strings.ToUpper(name)
	if offset, ok := unambiguous[name]; ok {
		return offset, true
	}
	if name == "MSK" { // its offset has changed over the years
		return offsetIn(placeNamed("Europe/Moscow"), name, clock)
	}
	_, offset := clock.In(zone).Zone()
	return offset, slices.Contains(ambiguous[name], offset)
}

// offsetIn finds the offset that zone calls name, in the season of t or in another one.
func offsetIn(zone *time.Location, name string, t time.Time) (int, bool) {
	if zone == nil {
		return 0, false
	}
	for _, days := range [...]time.Duration{0, -1, 1, -90, 90, -180, 180} {
		if called, offset := t.Add(days * 24 * time.Hour).In(zone).Zone(); strings.EqualFold(called, name) {
			return offset, true
		}
	}
	return 0, false
}

// places caches the zones of placeNamed. The zone database bounds it.
var places sync.Map

// placeNamed returns a zone such as Europe/Berlin, or nil.
func placeNamed(name string) *time.Location {
	if known, ok := places.Load(name); ok {
		return known.(*time.Location)
	}
	if len(name) <= abbreviationMax && name == strings.ToUpper(name) || name[0] < 'A' || name[0] > 'Z' || name == "Local" || strings.Contains(name, "//") {
		return nil
	}
	name = strings.Clone(name)
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil
	}
	places.Store(name, zone)
	return zone
}

// zoneNameLength counts the leading bytes of s that may be a name such as CET, GMT+08:00 or America/Port-au-Prince.
func zoneNameLength(s string) (n int) {
	for n < len(s) && (isLetter(s[n]) || s[n] == '_') {
		n++
	}
	goesOn := func(c byte) bool { return isLetter(c) || c-'0' <= 9 || strings.IndexByte("/_+-", c) >= 0 }
	switch word := s[:n]; {
	case n == 0 || n == len(s):
	case (word == "GMT" || word == "UTC") && n+1 < len(s) && (s[n] == '+' || s[n] == '-') && s[n+1]-'0' <= 9:
		n += 1 + leadingDigits(s[n+1:])
		if n < len(s) && s[n] == ':' && leadingDigits(s[n+1:]) == 2 {
			n += 3
		}
	case s[n] == '/' || s[n]-'0' <= 9:
		for n < len(s) && goesOn(s[n]) {
			n++
		}
	}
	return n
}

const quarter = hour / 4

// quarterZones has the offsets from -24 to +24 hours, since time.FixedZone allocates.
var quarterZones = sync.OnceValue(func() (zones []*time.Location) {
	for offset := -24 * hour; offset <= 24*hour; offset += quarter {
		zones = append(zones, time.FixedZone("", offset))
	}
	return zones
})

func fixedZone(offset int) *time.Location {
	switch {
	case offset == 0:
		return time.UTC
	case offset%quarter != 0:
		return time.FixedZone("", offset)
	}
	return quarterZones()[(offset+24*hour)/quarter]
}
