package escape

import (
	"fmt"
	"regexp"
	"strconv"
	"time"
)

var gmtOffset = regexp.MustCompile(`^(?:GMT|UTC)?([+-])(\d{1,2})(?::?(\d{2}))?$`)

// TimeZone reads a time zone as Java writes it; nil is the machine's own.
func TimeZone(name string) (*time.Location, error) {
	if name == "" || name == "Local Time" {
		return nil, nil
	}
	if m := gmtOffset.FindStringSubmatch(name); m != nil {
		hours, _ := strconv.Atoi(m[2])
		minutes, _ := strconv.Atoi(m[3])
		offset := hours*3600 + minutes*60
		if m[1] == "-" {
			offset = -offset
		}
		if hours <= 23 && minutes <= 59 {
			return time.FixedZone(name, offset), nil
		}
	}
	if long, ok := javaZones[name]; ok {
		name = long
	}
	location, err := time.LoadLocation(name)
	if err != nil {
		return nil, fmt.Errorf("unknown time zone %q: use a name such as Europe/Berlin, or GMT+01:00", name)
	}
	return location, nil
}

// javaZones are short names that Java knows and the time zone database does not.
var javaZones = map[string]string{
	"PST": "America/Los_Angeles", "CST": "America/Chicago", "IST": "Asia/Kolkata", "JST": "Asia/Tokyo", "CTT": "Asia/Shanghai",
	"AST": "America/Anchorage", "ECT": "Europe/Paris", "BST": "Asia/Dhaka", "AET": "Australia/Sydney", "ART": "Africa/Cairo",
}
