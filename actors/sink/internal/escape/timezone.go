package escape

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/java/javalib"
)

var gmtOffset = regexp.MustCompile(`^(?:GMT|UTC)?([+-])(\d{1,2})(?::?(\d{2}))?$`)

// UnknownToJava reports whether name is a form that TimeZone reads, and that Java takes for GMT.
func UnknownToJava(name string) bool {
	return name == "Local" || name == "Local Time" || gmtOffset.MatchString(name) && !strings.HasPrefix(name, "GMT")
}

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
	if name == "Local" {
		return time.Local, nil
	}
	return javalib.LoadZone(name)
}
