package javalib

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// shortIDs are Java's three-letter ids, except EST, MST and HST, which the time zone database has too.
var shortIDs = map[string]string{
	"ACT": "Australia/Darwin", "AET": "Australia/Sydney", "AGT": "America/Argentina/Buenos_Aires", "ART": "Africa/Cairo",
	"AST": "America/Anchorage", "BET": "America/Sao_Paulo", "BST": "Asia/Dhaka", "CAT": "Africa/Harare",
	"CNT": "America/St_Johns", "CST": "America/Chicago", "CTT": "Asia/Shanghai", "EAT": "Africa/Addis_Ababa",
	"ECT": "Europe/Paris", "IET": "America/Indiana/Indianapolis", "IST": "Asia/Kolkata", "JST": "Asia/Tokyo",
	"MIT": "Pacific/Apia", "NET": "Asia/Yerevan", "NST": "Pacific/Auckland", "PLT": "Asia/Karachi",
	"PNT": "America/Phoenix", "PRT": "America/Puerto_Rico", "PST": "America/Los_Angeles", "SST": "Pacific/Guadalcanal",
	"VST": "Asia/Ho_Chi_Minh",
}

var customID = regexp.MustCompile(`^GMT([+-])(\d{1,2})(?::?(\d{2}))?$`)

// LoadZone returns the zone of a Java id: a name of the time zone database, a three-letter
// id such as CTT, or an offset such as GMT+8 or GMT-03:30.
func LoadZone(id string) (*time.Location, error) {
	if m := customID.FindStringSubmatch(id); m != nil {
		hours, _ := strconv.Atoi(m[2])
		minutes, _ := strconv.Atoi(m[3])
		if offset := hours*3600 + minutes*60; hours <= 23 && minutes <= 59 {
			if m[1] == "-" {
				offset = -offset
			}
			return time.FixedZone(fmt.Sprintf("GMT%s%02d:%02d", m[1], hours, minutes), offset), nil
		}
	}
	zone, err := time.LoadLocation(cmp.Or(shortIDs[id], id))
	if err != nil || id == "" || id == "Local" {
		return nil, fmt.Errorf("unknown time zone %q: use a name such as Europe/Berlin, or GMT+01:00", id)
	}
	return zone, nil
}

const (
	posixName   = `([A-Za-z]{3,}|<[A-Za-z0-9+-]{3,}>)`
	posixOffset = `[+-]?\d{1,2}(:\d{2}){0,2}`
)

var posixRule = regexp.MustCompile(`^` + posixName + posixOffset + `(` + posixName + `(` + posixOffset + `)?(,[JM0-9./:+-]+){0,2})?$`)

// ZoneFromTZ returns the zone that a JVM derives from the environment variable TZ. A Java id
// comes first, so GMT+8 is east of Greenwich. Anything else has the C library's meaning:
// a POSIX rule such as CST-8, or the path of a zone file.
func ZoneFromTZ(tz string) (*time.Location, error) {
	tz = strings.TrimPrefix(strings.TrimPrefix(tz, ":"), "posix/")
	zone, err := LoadZone(tz)
	switch {
	case err == nil:
		return zone, nil
	case strings.HasPrefix(tz, "/"):
		return fromFile(tz)
	case posixRule.MatchString(tz):
		return fromRule(tz)
	}
	return nil, err
}

// fromRule wraps a POSIX rule in a zone file without transitions (RFC 8536), which is
// the only way in which package time reads one.
func fromRule(rule string) (*time.Location, error) {
	header := "TZif2" + strings.Repeat("\x00", 15+4*4) + "\x00\x00\x00\x01" + "\x00\x00\x00\x04" // one type, four bytes of names
	block := header + strings.Repeat("\x00", 6) + "UTC\x00"
	return time.LoadLocationFromTZData(rule, []byte(block+block+"\n"+rule+"\n"))
}

const maxZoneFileBytes = 1 << 20

func fromFile(path string) (*time.Location, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	data, err := io.ReadAll(io.LimitReader(f, maxZoneFileBytes))
	if err != nil {
		return nil, err
	}
	return time.LoadLocationFromTZData(path, data)
}
